import { getSchemaList } from '../api/admin.js';
import { getSubjects } from '../api/registry.js';
import { h, render } from '../lib/dom.js';
import { links } from '../lib/links.js';
import { listing } from '../ui/listing.js';
import { pageHead } from '../ui/page.js';
import { badge, button, empty, since, tabs, topicLink } from '../ui/parts.js';
import { addToSubject } from './subject.js';

/** @import { Page } from '../ui/page.js' */

/** @param {Page} page */
function subjectList(page) {
  return listing(page, {
    noun: 'subject',
    label: 'Subjects',
    pause: 60_000,
    key: (/** @type {import('../api/types.js').Subject} */ s) => s.subject,
    none: () => empty('schemas', 'No subjects yet', 'A Kafka client registers its schema in a subject of the schema registry.'),
    async load(query, signal) {
      const { subjects, total } = await getSubjects(query, signal);
      return { rows: subjects, total };
    },
    columns: [
      { title: 'Subject', kind: 'main', cell: (s) => h('a', { href: links.subject(s.subject) }, h('bdi', {}, s.subject)) },
      { title: 'Type', cell: (s) => badge(s.type, 'accent') },
      { title: 'Versions', kind: 'number', cell: (s) => s.versions.length },
      { title: 'Level', kind: 'wide', cell: (s) => s.level },
      { title: 'Topic', kind: 'wide', cell: (s) => s.topic && topicLink(s.topic) },
    ],
  }).content;
}

/** @param {Page} page */
function topicList(page) {
  const { content } = listing(page, {
    noun: 'schema',
    label: 'Schemas',
    pause: 60_000,
    key: (/** @type {import('../api/types.js').SchemaSummary} */ s) => s.topic,
    none: () => empty('schemas', 'No topic has a schema for Pulsar’s clients', 'A producer with a schema registers it when it connects. You can also add one on the page of a topic.'),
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
  return content;
}

/** @param {Page} page */
export function schemasPage(page) {
  page.title = 'Schemas';
  const ofRegistry = page.parts[0] === 'subjects';
  const views = (/** @type {number | undefined} */ count) => tabs('Kinds of schemas', [
    { label: 'Topics', href: links.schemas, current: !ofRegistry },
    { label: 'Subjects', href: links.subjects, current: ofRegistry, count },
  ]);
  const navigation = h('div', {}, views(undefined));
  page.poll(60_000, async (signal) => {
    render(navigation, views((await getSubjects({ limit: 1 }, signal)).total));
  });
  return [
    pageHead({ title: page.title, tools: ofRegistry && button('Add a subject', () => addToSubject(''), { icon: 'plus' }) }),
    navigation, ofRegistry ? subjectList(page) : topicList(page),
  ];
}
