// Package queues is the program behind "msgpath delivery": it opens an application's database, shows the
// queues of package delivery and what is wrong with them, and has messages tried again or discarded. It
// creates no file and no table, and migrates nothing.
package queues
