import { getSchemaList } from '../api/admin.js';
import { links } from '../lib/links.js';
import { listing } from '../ui/listing.js';
import { pageHead } from '../ui/page.js';
import { badge, empty, since, topicLink } from '../ui/parts.js';

/** @param {import('../ui/page.js').Page} page */
export function schemasPage(page) {
  page.title = 'Schemas';
  const { content } = listing(page, {
    noun: 'schema',
    label: page.title,
    pause: 60_000,
    key: (/** @type {import('../api/types.js').SchemaSummary} */ s) => s.topic,
    none: () => empty('schemas', 'No schemas yet', 'A producer with a schema registers it when it connects. You can also add one on the page of a topic.'),
    async load(query, signal) {
      const { schemas, total } = await getSchemaList(query, signal);
      return { rows: schemas, total };
    },
    columns: [
      { title: 'Topic', kind: 'main', cell: (s) => topicLink(s.topic, links.topic(s.topic, 'schema')) },
      { title: 'Type', cell: (s) => badge(s.type, 'accent') },
      { title: 'Newest version', kind: 'number', cell: (s) => s.version },
      { title: 'Registered', kind: 'number wide', cell: (s) => since(s.timestamp) },
    ],
  });
  return [pageHead({ title: page.title }), content];
}
