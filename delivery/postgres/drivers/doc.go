// Package drivers tests delivery with lib/pq, GORM and sqlx. Run its tests with GOWORK=off.
package drivers
