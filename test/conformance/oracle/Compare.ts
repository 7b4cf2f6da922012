/**
 * Compares two responses to the same request field by field, following the message's descriptor.
 *
 * It returns the differences that remain after it maps generated ids to each other, treats current timestamps as equal,
 * and ignores wording. It allows no exceptions: the rules in `Differences.ts` decide whether a difference is a known
 * one.
 */
import { isDeepStrictEqual } from "node:util"
import { ZERO_UUID } from "@chronik-effect/core/base/Uuid.ts"
import { type Fields, type FieldType, includes, type Message } from "@chronik-effect/core/protocol/codec/Descriptor.ts"
import { CONTROL_FLAG, LOG_APPEND_TIME_FLAG } from "@chronik-effect/core/record/RecordBatch.ts"
import { type BatchView, batchesOf } from "./Batches.ts"
import { meaningOf, merged, unordered } from "./Fields.ts"
import type { IdMapping, Kind } from "./IdMapping.ts"

export interface Difference {
  /** The path with field names only, which rules match on. */
  readonly path: string
  /** The path with the keys of array elements, for reports. */
  readonly place: string
  /** `undefined` if the value is absent. */
  readonly kafka: unknown
  readonly ours: unknown
  /** The structs around the field in Kafka's response, innermost last, for rules to inspect. */
  readonly kafkaAround: ReadonlyArray<Value>
}

export type Value = Readonly<Record<string, unknown>>

export interface Sides {
  readonly symbols: IdMapping
  /** The port of each node, ordered by node id. */
  readonly kafkaPorts: ReadonlyArray<number>
  readonly oursPorts: ReadonlyArray<number>
  readonly kafkaHost: string
  readonly oursHost: string
  /** Any timestamp after this one counts as the current time. */
  readonly startedMs: number
}

class Comparison {
  readonly found: Array<Difference> = []
  readonly #sides: Sides
  readonly #api: string
  readonly #version: number
  #around: ReadonlyArray<Value> = []
  /** Whether the elements being compared were paired by a guess. */
  #uncertain = false

  constructor(sides: Sides, api: string, version: number) {
    this.#sides = sides
    this.#api = api
    this.#version = version
  }

  struct(fields: Fields, path: string, place: string, kafka: Value, ours: Value): void {
    const outer = this.#around
    this.#around = [...outer, kafka]
    for (const [name, field] of Object.entries(fields)) {
      if (!includes(field.versions, this.#version)) continue
      const dot = path === "" ? "" : "."
      this.value(field.type, name, path + dot + name, place + dot + name, kafka[name], ours[name])
    }
    this.#around = outer
  }

  value(type: FieldType, name: string, path: string, place: string, kafka: unknown, ours: unknown): void {
    const nothing = (given: unknown) => given === null || given === undefined
    if (nothing(kafka) || nothing(ours)) {
      const same = nothing(kafka) === nothing(ours) || this.same(type.kind, name, path, kafka, ours)
      if (!same) this.differ(path, place, kafka, ours)
      return
    }
    if (type.kind === "struct") return this.struct(type.fields, path, place, kafka as Value, ours as Value)
    if (type.kind === "array") return this.array(type.element, name, path, place, kafka as [], ours as [])
    if (type.kind === "records") return this.records(path, place, kafka as Uint8Array, ours as Uint8Array)
    if (!this.same(type.kind, name, path, kafka, ours)) this.differ(path, place, kafka, ours)
  }

  differ(path: string, place: string, kafka: unknown, ours: unknown): void {
    this.found.push({ path, place, kafka, ours, kafkaAround: this.#around })
  }

  array(
    element: FieldType,
    name: string,
    path: string,
    place: string,
    kafka: ReadonlyArray<unknown>,
    ours: ReadonlyArray<unknown>
  ): void {
    if (meaningOf(this.#api, path, name, "array") === "whole") {
      if (!isDeepStrictEqual(kafka, ours)) this.differ(path, place, kafka, ours)
      return
    }
    const keys = unordered[`${this.#api}.${path}`]
    if (keys !== undefined) return this.unordered(keys, element, name, path, place, kafka, ours)
    if (kafka.length !== ours.length) return this.differ(`${path}[]`, `${place}[]`, kafka, ours)
    for (const [at, each] of kafka.entries()) this.value(element, name, path, `${place}[${at}]`, each, ours[at])
  }

  /** Matches elements with the same key in order, so that duplicates count. */
  unordered(
    keys: ReadonlyArray<string>,
    element: FieldType,
    name: string,
    path: string,
    place: string,
    kafka: ReadonlyArray<unknown>,
    ours: ReadonlyArray<unknown>
  ): void {
    const left = this.merge(keys, path, ours, false)
    const unmatched: Array<unknown> = []
    for (const each of this.merge(keys, path, kafka, true)) {
      const key = this.keyOf(keys, each, true)
      const at = left.findIndex((other) => this.keyOf(keys, other, false) === key)
      if (at < 0) unmatched.push(each)
      else this.value(element, name, path, `${place}[${key}]`, each, left.splice(at, 1)[0])
    }
    // An id that has not been seen yet, such as that of a member still waiting to join, can be matched only by a guess.
    const pairs =
      unmatched.length === left.length && keys.length > 0 && keys.every((key) => this.isId(key)) ? unmatched.length : 0
    for (const each of unmatched) {
      const inPlace = `${place}[${this.keyOf(keys, each, true)}]`
      if (pairs > 0) {
        this.#uncertain = pairs > 1
        this.value(element, name, path, inPlace, each, this.likely(keys, each, left))
        this.#uncertain = false
      } else this.differ(`${path}[]`, inPlace, each, undefined)
    }
    for (const each of left) this.differ(`${path}[]`, `${place}[${this.keyOf(keys, each, false)}]`, undefined, each)
  }

  /**
   * Removes and returns the first element of `left` that could correspond to `kafka`, because its client-chosen id
   * prefix is the same.
   */
  likely(keys: ReadonlyArray<string>, kafka: unknown, left: Array<unknown>): unknown {
    const texts = (element: unknown) => keys.map((key) => clientPrefix(String((element as Value)[key]))).join(" ")
    const at = left.findIndex((each) => texts(each) === texts(kafka))
    return left.splice(Math.max(0, at), 1)[0]
  }

  isId(key: string): boolean {
    return typeof meaningOf(this.#api, key, key, "") === "object"
  }

  merge(keys: ReadonlyArray<string>, path: string, elements: ReadonlyArray<unknown>, kafka: boolean): Array<unknown> {
    const list = merged[`${this.#api}.${path}`]
    if (list === undefined) return [...elements]
    const byKey = new Map<string, Value>()
    for (const element of elements as ReadonlyArray<Value>) {
      const key = this.keyOf(keys, element, kafka)
      const known = byKey.get(key)
      const more = element[list] as ReadonlyArray<unknown>
      const all = known === undefined ? more : [...(known[list] as ReadonlyArray<unknown>), ...more]
      byKey.set(key, { ...element, [list]: all })
    }
    return [...byKey.values()]
  }

  /** Returns an element's key, with Kafka's ids translated, so that elements match on ids that have been seen. */
  keyOf(keys: ReadonlyArray<string>, element: unknown, kafka: boolean): string {
    const part = (alternatives: string): unknown => {
      const names = alternatives.split("|")
      const name = names.find((each) => !isEmpty((element as Value)[each])) ?? names[0]!
      return kafka ? this.asOurs(name, (element as Value)[name]) : (element as Value)[name]
    }
    return keys.length === 0 ? JSON.stringify(element) : keys.map((key) => keyText(part(key))).join(" ")
  }

  asOurs(name: string, value: unknown): unknown {
    const kind = typeof value === "string" && name.endsWith("Id") ? "uuid" : ""
    const meaning = meaningOf(this.#api, name, name, kind)
    return typeof meaning === "object" ? this.#sides.symbols.toOurs(meaning.id, value) : value
  }

  same(kind: string, name: string, path: string, kafka: unknown, ours: unknown): boolean {
    const meaning = meaningOf(this.#api, path, name, kind)
    const sides = this.#sides
    if (typeof meaning === "object") return this.sameId(meaning.id, kafka, ours)
    switch (meaning) {
      case "ignored":
        return true
      case "wording":
        return isEmpty(kafka) === isEmpty(ours)
      case "present":
        return kafka === ours || (Number(kafka) >= sides.startedMs && Number(ours) >= sides.startedMs)
      case "host":
        return (kafka === sides.kafkaHost && ours === sides.oursHost) || (kafka === "" && ours === "")
      case "port":
        return sides.kafkaPorts.indexOf(Number(kafka)) === sides.oursPorts.indexOf(Number(ours))
      default:
        if (kafka instanceof Uint8Array) return Buffer.compare(kafka, ours as Uint8Array) === 0
        return Object.is(kafka, ours)
    }
  }

  sameId(kind: Kind, kafka: unknown, ours: unknown): boolean {
    if (isNone(kind, kafka) || isNone(kind, ours)) return kafka === ours
    if (kind === "member" && unlike(String(kafka), String(ours))) return false
    return this.#sides.symbols.matches(kind, kafka, ours, this.#uncertain)
  }

  records(path: string, place: string, kafka: Uint8Array, ours: Uint8Array): void {
    const [theirs, mine] = [batchesOf(kafka), batchesOf(ours)]
    if (theirs.length !== mine.length) return this.differ(`${path}[]`, `${place}[]`, theirs, mine)
    for (const [at, batch] of theirs.entries()) {
      for (const [field, value] of Object.entries(batch)) {
        const other = mine[at]![field as keyof BatchView]
        if (value !== other && !this.sameInBatch(field, batch, mine[at]!)) {
          this.differ(`${path}.${field}`, `${place}[${at}].${field}`, value, other)
        }
      }
    }
  }

  sameInBatch(field: string, kafka: BatchView, ours: BatchView): boolean {
    if (field === "producerId") return this.sameId("producer", kafka.producerId, ours.producerId)
    const both = kafka.attributes & ours.attributes
    // The broker's clock sets these timestamps: for log append time, and in transaction markers.
    const isPresent =
      ((both & LOG_APPEND_TIME_FLAG) !== 0 && field === "maxTimestamp") ||
      ((both & CONTROL_FLAG) !== 0 && (field === "maxTimestamp" || field === "baseTimestamp"))
    return isPresent && this.same("int64", "timestamp", "", kafka.maxTimestamp, ours.maxTimestamp)
  }
}

/** Returns whether the value means "no id". 0 is a valid producer id. */
const isNone = (kind: Kind, id: unknown): boolean =>
  id === -1 || id === "" || id === ZERO_UUID || (id === 0 && kind !== "producer")

const isEmpty = (value: unknown): boolean =>
  value === undefined || value === null || value === "" || value === ZERO_UUID

/** Formats a key. The order of a list does not matter. */
const keyText = (value: unknown): string =>
  Array.isArray(value)
    ? `[${value
        .map((each) => JSON.stringify(each))
        .sort()
        .join(",")}]`
    : JSON.stringify(value)

/** A member id is a prefix from the client, followed by a suffix that the broker generates. */
const unlike = (kafka: string, ours: string): boolean => clientPrefix(kafka) !== clientPrefix(ours)
const clientPrefix = (memberId: string): string =>
  memberId.replace(/[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$|[A-Za-z0-9_-]{22}$/, "")

export const compare = (
  sides: Sides,
  api: string,
  message: Message<unknown>,
  version: number,
  kafka: unknown,
  ours: unknown
): ReadonlyArray<Difference> => {
  const comparison = new Comparison(sides, api, version)
  comparison.struct(message.fields, "", "", kafka as Value, ours as Value)
  return comparison.found
}
