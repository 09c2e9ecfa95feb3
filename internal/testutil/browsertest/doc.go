// Package browsertest looks at HTML pages in Chromium, for tests.
package browsertest
