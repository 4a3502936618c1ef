package versionedkey

// Details describe a key in the metadata. Times are in Unix milliseconds; 0: not known.
type Details struct{ Version, CreatedAt, ModifiedAt int64 }
