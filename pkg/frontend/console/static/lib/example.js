/**
 * @typedef {string | Complex | (string | Complex)[]} Avro
 * @typedef {object} Complex
 * @property {Avro} type
 * @property {{name: string, type: Avro, default?: unknown}[]} [fields]
 * @property {string[]} [symbols]
 */

/** @type {Record<string, unknown>} */
const plainValues = { boolean: false, int: 0, long: 0, float: 0, double: 0, string: '', bytes: '', array: [], map: {} };

/**
 * A value of an Avro type. A type that is only named, as in a recursive record, gives null.
 * @param {Avro} type
 * @returns {unknown}
 */
function valueOf(type) {
  if (typeof type === 'string') return Object.hasOwn(plainValues, type) ? plainValues[type] : null;
  if (Array.isArray(type)) return valueOf(type.find((member) => member !== 'null') ?? 'null');
  if (type.fields) return Object.fromEntries(type.fields.map((field) => [field.name, field.default ?? valueOf(field.type)]));
  return type.symbols?.[0] ?? valueOf(type.type);
}

/**
 * A payload to begin with, as text.
 * @param {import('../api/types.js').Schema} schema
 */
export function example({ type, data }) {
  if (type === 'BOOLEAN') return 'false';
  if (/^(INT\d+|FLOAT|DOUBLE)$/.test(type)) return '0';
  if (type === 'PROTOBUF_NATIVE') return '{}';
  if (type === 'KEY_VALUE') return '{"key": null, "value": null}';
  try {
    return JSON.stringify(valueOf(JSON.parse(data)), null, 2);
  } catch {
    return '';
  }
}
