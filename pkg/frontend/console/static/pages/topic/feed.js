import { getMessages } from '../../api/admin.js';
import { openReader } from '../../api/reader.js';

/** @import { Message } from '../../api/types.js' */
/** @import { TopicName } from '../../lib/names.js' */

/**
 * @typedef {object} View which messages are wanted
 * @property {string} from latest, earliest, a time in milliseconds, offset:NUMBER, or a message id
 * @property {string} partition empty for all
 * @property {string} key
 * @property {string} text
 */

const pageSize = 50;
const keptWhileFollowing = 200;
/** So many requests are made for one page, when a filter lets few messages through. Each reads up to 16 MiB. */
const maxRounds = 8;
/** Of a topic that is too fast to read, so many messages are shown, and stay for so many further turns of following. */
const sampleSize = 20;
const restAfterSample = 2;
/** A topic counts as too fast while a whole sample is published within so many milliseconds. */
const fastSample = 500;

/** The messages of a persistent topic that a view selects. They are read from the log: nothing is acknowledged. */
export class StoredFeed {
  /** @type {Message[]} */
  messages = [];
  loaded = false;
  /** Whether there is no next page. */
  end = false;
  scanned = 0;
  /** Whether following has left messages out to keep up. */
  skipped = false;
  #next = '';
  #newest = '';
  #resting = 0;
  #sampling = false;

  /**
   * @param {TopicName} topic
   * @param {View} view
   */
  constructor(topic, view) {
    this.topic = topic;
    this.view = view;
  }

  /**
   * @param {import('../../lib/links.js').Query} position
   * @param {AbortSignal} signal
   */
  #read(position, signal) {
    const { partition, key, text } = this.view;
    return getMessages(this.topic, { partition, key, text, limit: pageSize, ...position }, signal);
  }

  /**
   * Adds the next page: older messages if the view begins at the latest, else newer ones.
   * @param {AbortSignal} signal
   */
  async more(signal) {
    const direction = this.view.from === 'latest' ? 'backward' : 'forward';
    const wanted = this.messages.length + pageSize;
    for (let round = 0; round < maxRounds && this.messages.length < wanted; round++) {
      const page = await this.#read({ direction, ...(this.#next ? { cursor: this.#next } : { from: this.view.from }) }, signal);
      this.messages = [...this.messages, ...page.messages];
      this.scanned += page.scannedMessages;
      this.#newest ||= page.start;
      this.#next = page.next;
      this.end = page.end;
      if (page.end) break;
    }
    this.loaded = true;
  }

  /**
   * Puts what has been published since in front. If that is more than a page, it goes on with samples of the newest, until the topic is slower.
   * @param {AbortSignal} signal
   */
  async follow(signal) {
    if (this.#resting > 0) {
      this.#resting--;
      return;
    }
    const page = this.#sampling ? undefined : await this.#read({ direction: 'forward', cursor: this.#newest }, signal);
    if (page?.end) {
      this.messages = [...page.messages.toReversed(), ...this.messages];
      this.#newest = page.next;
    } else {
      await this.#sample(page && page.messages.length < pageSize ? page.messages.toReversed() : [], signal);
    }
    this.end ||= this.skipped || this.messages.length > keptWhileFollowing; // older pages would not join on
    this.messages = this.messages.slice(0, keptWhileFollowing);
  }

  /**
   * @param {Message[]} found what a filter has let through since the last turn, the newest first
   * @param {AbortSignal} signal
   */
  async #sample(found, signal) {
    const { messages, start } = await this.#read({ from: 'latest', limit: sampleSize }, signal);
    const ids = new Set(messages.map(messageKey));
    const known = [...found, ...this.messages];
    const joins = messages.length < sampleSize || known.some((m) => ids.has(messageKey(m)));
    const times = messages.map((m) => m.publishTime);
    this.messages = joins ? [...messages, ...known.filter((m) => !ids.has(messageKey(m)))] : messages;
    this.#newest = start;
    this.skipped = true;
    this.#sampling = !joins && Math.max(...times) - Math.min(...times) < fastSample;
    this.#resting = restAfterSample;
  }
}

/** The messages of a non-persistent topic, which can only be seen as they pass. */
export class PassingFeed {
  /** @type {Message[]} */
  messages = [];
  loaded = true;
  end = true;
  scanned = 0;
  skipped = false;
  /** @type {Awaited<ReturnType<typeof openReader>> | undefined} */
  #reader;

  /**
   * @param {TopicName} topic
   * @param {View} view
   * @param {AbortSignal} closed ends the reader
   */
  constructor(topic, view, closed) {
    this.topic = topic;
    this.view = view;
    this.closed = closed;
  }

  async follow() {
    const { key, text } = this.view;
    const reader = this.#reader ?? await openReader(this.topic, this.closed);
    this.#reader = undefined;
    const passed = reader.take().map((message) => ({ ...message, id: String(++this.scanned) }));
    this.#reader = reader;
    const wanted = passed.filter((m) => (!key || m.key?.data === key)
      && [m.key?.data, m.value.data, ...Object.entries(m.properties ?? {}).flat()].some((part) => part?.toLowerCase().includes(text.toLowerCase())));
    this.messages = [...wanted.reverse(), ...this.messages].slice(0, keptWhileFollowing);
  }
}

/** @param {Message} message */
export const messageKey = ({ partition, id }) => `${partition} ${id}`;
