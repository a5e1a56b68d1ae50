// Converts values to and from the protocol, which writes votedFor as voted_for.
// A shape is a default in messages.js. The shapes null, [] and {} leave the contents open.

import { inspect } from "node:util";

import { messages } from "../messages.js";

export function encodeMessage(message) {
  const { type, ...fields } = message ?? {};
  if (!Object.hasOwn(messages, type)) {
    throw new TypeError(`a message needs a type that messages.js lists, not ${inspect(type)}`);
  }
  return { type, ...encode(fields, messages[type], type) };
}

export function decodeMessage(data) {
  return { type: data.type, ...decode(data, messages[data.type]) };
}

/** Returns a copy of the value. Throws if it has the wrong shape, or if JSON would change it. */
export function encode(value, shape, path) {
  const kind = kindOf(value);
  const wanted = shape === null ? kind : kindOf(shape);
  if (!kind || kind !== wanted) {
    const expected = wanted ?? "something that JSON can hold";
    throw new TypeError(`${path} must be ${expected}, not ${inspect(value)}`);
  }
  if (kind === "an array") {
    return Array.from(value, (item, at) => encode(item, shape?.[0] ?? null, `${path}[${at}]`));
  }
  if (kind !== "a plain object") return value;
  const fields = fieldsOf(shape);
  const data = {};
  for (const name in value) {
    if (!fields.length) data[name] = encode(value[name], null, `${path}.${name}`);
    else if (!(name in shape)) throw new TypeError(`${path} has no field ${name} in messages.js`);
  }
  for (const [name, key] of fields) {
    const field = name in value ? value[name] : decode(undefined, shape[name]);
    data[key] = encode(field, shape[name], `${path}.${name}`);
  }
  return data;
}

/** Returns the value for the data, with a fresh default for whatever is missing. */
export function decode(data, shape) {
  if (shape === null || typeof shape !== "object") return data ?? shape;
  if (Array.isArray(shape)) return (data ?? []).map((item) => decode(item, shape[0] ?? null));
  const fields = fieldsOf(shape);
  if (!fields.length) return data ?? {};
  const value = {};
  for (const [name, key] of fields) value[name] = decode(data?.[key], shape[name]);
  return value;
}

function kindOf(value) {
  if (Number.isFinite(value)) return "a number";
  if (typeof value === "string") return "a string";
  if (typeof value === "boolean") return "true or false";
  if (value === null) return "null";
  if (Array.isArray(value)) return "an array";
  if (typeof value !== "object") return undefined;
  const prototype = Object.getPrototypeOf(value);
  return prototype === Object.prototype || prototype === null ? "a plain object" : undefined;
}

const fieldsByShape = new Map([[null, []]]);

/** Returns the name of each field, and its key in the protocol. */
function fieldsOf(shape) {
  if (!fieldsByShape.has(shape)) {
    const withKey = (name) => [name, name.replace(/[A-Z]/g, "_$&").toLowerCase()];
    fieldsByShape.set(shape, Object.keys(shape).map(withKey));
  }
  return fieldsByShape.get(shape);
}
