// Only `state` is saved, so a room's other public fields are read-only at every depth. Transient data belongs in #private fields.

import { types } from "node:util";
import { isContainer, step } from "../../shared/json.js";
import { Call } from "../call.js";
import { Input } from "../realtime-room.js";
import { RoomEvent } from "../room.js";
import { Seats } from "../seats.js";
import { Spectators } from "../spectators.js";
import { Task } from "../task.js";
import { FIELD_ADVICE } from "./run.js";

const MEMBERS = [Call, Input, RoomEvent, Seats, Spectators, Task];
const MUTATORS = ["set", "add", "delete", "clear"];

/** @type {WeakSet<object>} */
const locked = new WeakSet();

/** Returns the public fields that may hold data. @param {object} object a room's @returns {[string, unknown][]} */
export function dataFieldsOf(object) {
  const isData = (/** @type {unknown} */ value) => typeof value !== "function" && !MEMBERS.some((Member) => value instanceof Member);
  return valuesOf(object).filter(([name, value]) => name !== "state" && isData(value));
}

/**
 * Makes the data in a room's public fields read-only. It throws for an object that it cannot protect, such as an instance of a class.
 * @param {object} object @param {any} sample another object of the same class, which shows what all rooms share
 */
export function lockFields(object, sample) {
  for (const [name, value] of dataFieldsOf(object)) lock(value, sample[name], `${object.constructor.name}.${name}`);
}

/** @param {any} value @param {any} other the sample's @param {string} path */
function lock(value, other, path) {
  if (typeof value !== "object" || !value || locked.has(value)) return;
  if (value instanceof RegExp || "~standard" in value) return;
  if (value === other && isService(value)) return;

  const isCollection = value.constructor === Map || value.constructor === Set;
  if (!isCollection && !isContainer(value)) {
    throw new TypeError(`${path} is an instance of ${value.constructor?.name}, whose changes a restart would lose; ${FIELD_ADVICE}`);
  }
  locked.add(value);
  try {
    for (const [key, part] of isCollection ? Object(value).entries() : valuesOf(value)) {
      lock(part, other instanceof Map ? other.get(key) : other?.[key], path + step(String(key)));
    }
  } catch (error) {
    locked.delete(value);
    throw error;
  }
  if (isCollection) lockCollection(value, path);
  Object.freeze(value);
}

/** Reports whether an object that all rooms share is a logger, a pool, a cache or the like, as opposed to plain data. @param {object} object */
function isService(object) {
  return !isContainer(object) || types.isModuleNamespaceObject(object) || valuesOf(object).some(([, value]) => typeof value === "function");
}

/** `Object.freeze` does not stop a Map's or a Set's methods. @param {object} collection @param {string} path */
function lockCollection(collection, path) {
  function value() {
    throw new TypeError(`${path} is read-only`);
  }
  for (const method of MUTATORS) {
    if (method in collection) Reflect.defineProperty(collection, method, { value });
  }
}

/** Like `Object.entries`, but runs no getter. @param {object} object @returns {[string, unknown][]} */
function valuesOf(object) {
  const descriptors = Object.entries(Object.getOwnPropertyDescriptors(object));
  return descriptors.filter(([, descriptor]) => "value" in descriptor).map(([key, { value }]) => [key, value]);
}
