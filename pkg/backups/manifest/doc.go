// Package manifest is the format of backups in an object store. docs/reference/backup-format.md describes it for people.
//
//	backups/<cluster UUID>/<id>.manifest   the metadata of the cluster, with lists of ledgers that name objects (package archive)
//	backups/<cluster UUID>/<id>.json       the Summary; written last and deleted first, so it says that the backup exists
//	backups/<cluster UUID>/unfinished      the ledgers that a backup has uploaded so far, for the next one to go on with
//	holds/<source UUID>/<holder UUID>/<random>   the source's objects that a cluster needs because it has restored them
package manifest
