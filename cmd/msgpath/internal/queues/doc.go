// Package queues implements "msgpath delivery". It opens an application's database, shows the queues of package
// delivery and their problems, and lets an operator retry or discard messages. It creates no file and no table, and
// migrates nothing.
//
// A message is stuck if it was attempted and is not completed. A stuck message either awaits another attempt or is
// dead, which means that no attempt follows. A message is due once it may be attempted.
package queues
