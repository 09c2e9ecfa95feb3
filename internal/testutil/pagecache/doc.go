// Package pagecache lets tests on Linux see what the page cache holds.
package pagecache
