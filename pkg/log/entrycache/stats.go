package entrycache

// Stats are the figures of a Cache, in entries unless they say bytes.
type Stats struct {
	Bytes, MaxBytes                   int64
	Entries, Inserted, Evicted        int64
	Hits, HitBytes, Misses, MissBytes int64
}

// Stats returns the figures.
func (c *Cache) Stats() Stats {
	n := &c.counts
	return Stats{
		Bytes: c.Bytes(), MaxBytes: max(0, c.Options.Bytes), Entries: c.Entries(), Inserted: n.inserted.Load(),
		Evicted: n.evicted.Load(),
		Hits:    n.hits.Load(), HitBytes: n.hitBytes.Load(), Misses: n.misses.Load(), MissBytes: n.missBytes.Load(),
	}
}

// CountMisses counts entries that a reader had to get from the bookies.
func (c *Cache) CountMisses(entries int, bytes int64) {
	c.counts.misses.Add(int64(entries))
	c.counts.missBytes.Add(bytes)
}
