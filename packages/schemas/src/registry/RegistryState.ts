/**
 * The registry's state: the result of replaying `_schemas`, with indexes. Only `replay` changes it.
 *
 * Replaying does not look at a version's content, so that a large registry loads quickly. `indexSome` does that later.
 */

import { assert, costlyAssertions } from "@chronik-effect/core/base/Assert.ts"
import type { Room } from "@chronik-effect/core/memory/MemoryAccount.ts"
import { type BytesByKind, textBytes } from "@chronik-effect/core/memory/StateKinds.ts"
import { confluentHashInput, hasContract, hashInput } from "./Guid.ts"
import { copyOf } from "./LazyVersion.ts"
import { Races } from "./Races.ts"
import {
  type Content,
  guidOfHex,
  type JsonObject,
  keyOf,
  type RegistryRecord,
  type Scope,
  type Version
} from "./Records.ts"
import { contextOf, DEFAULT_CONTEXT, GLOBAL_SCOPE, localName, qualify } from "./Subject.ts"

/** Returns the MD5 of the concatenated parts in hexadecimal. Strings are UTF-8. */
export type Md5 = (parts: ReadonlyArray<string | Uint8Array>) => string

/** A map whose values are lists of versions, with the live ones first. Most lists have one element. */
class Index<Key> {
  readonly #lists = new Map<Key, Array<Version>>()

  get(key: Key): ReadonlyArray<Version> {
    return this.#lists.get(key) ?? []
  }

  add(key: Key, version: Version): void {
    const list = this.#lists.get(key)
    if (list === undefined) this.#lists.set(key, [version])
    else if (version.deleted) list.push(version)
    else list.splice(list.findLastIndex(({ deleted }) => !deleted) + 1, 0, version)
  }

  remove(key: Key, version: Version): void {
    const list = this.#lists.get(key) ?? []
    const position = list.indexOf(version)
    assert(position >= 0, "a version must be in an index to be removed from it")
    list.splice(position, 1)
    if (list.length === 0) this.#lists.delete(key)
  }
}

/** An estimate of the memory that a version needs besides its text. */
const VERSION_BYTES = 500

export const bytesOf = ({ schema, references, metadata, ruleSet }: Content): number => {
  const isPlain = references.length === 0 && metadata === undefined && ruleSet === undefined
  return VERSION_BYTES + schema.length + (isPlain ? 0 : JSON.stringify([references, metadata, ruleSet]).length)
}

/** What a version's indexes and its subject take in the heap, beside `bytesOf`. */
const INDEXED_BYTES = 700
const SETTING_BYTES = 200

const versionMemory = (version: Version): number =>
  bytesOf(version) + INDEXED_BYTES + version.subject.length + textBytes(version.schema) - version.schema.length

const settingMemory = (scope: Scope, value: JsonObject | undefined): number =>
  value === undefined ? 0 : SETTING_BYTES + textBytes(scope) + textBytes(JSON.stringify(value))

/** Returns the room that a record needs. The global settings need none, so a full registry can still be unlocked. */
export function roomFor(state: RegistryState, record: RegistryRecord): Parameters<Room["admit"]> | undefined {
  if (record.type === "SCHEMA" && record.value && state.version(record.subject, record.version) === undefined)
    return ["schema_bytes", versionMemory(record.value), "entry"]
  if ((record.type !== "CONFIG" && record.type !== "MODE") || record.subject === null) return undefined
  const before = (record.type === "CONFIG" ? state.configs : state.modes).get(record.subject)
  const bytes = settingMemory(record.subject, record.value) - settingMemory(record.subject, before)
  return ["schema_settings", bytes, before === undefined ? "entry" : "growth"]
}

export class RegistryState {
  readonly configs = new Map<Scope, JsonObject>()
  readonly modes = new Map<Scope, JsonObject>()
  /** The highest id that each context has ever had. */
  readonly highestIds: Map<string, number>
  /** The ways in which other registries have spelled a key, by this registry's spelling. */
  readonly keyAliases = new Map<string, Set<string>>()
  /** The versions of each subject that CLEAR_SUBJECT has removed, and whose records have no tombstone. */
  readonly cleared = new Map<string, Set<number>>()
  readonly races = new Races()
  /** Confluent's registry has two keys for a global setting. The one without a subject takes precedence. */
  readonly #globals: Record<"CONFIG" | "MODE", Array<JsonObject | undefined>> = { CONFIG: [], MODE: [] }
  #bytes = 0
  #settingBytes = 0
  readonly #md5: Md5
  /** The versions of each subject in ascending order, including the soft-deleted ones. */
  readonly #subjects = new Map<string, Array<Version>>()
  readonly #byId = new Index<number>()
  readonly #byGuid = new Index<string>()
  /** The versions that `#byGuid`, `#referrers` and `#bytes` do not include yet. */
  readonly #unindexed = new Set<Version>()
  readonly #referrers = new Index<string>()
  #sortedSubjects: ReadonlyArray<string> | undefined

  constructor(md5: Md5, highestIds = new Map<string, number>()) {
    this.#md5 = md5
    this.highestIds = highestIds
  }

  hashOf(content: Content): string {
    return guidOfHex(this.#md5(hashInput(content)))
  }

  #confluentHashOf(content: Content): string {
    return guidOfHex(this.#md5(confluentHashInput(content)))
  }

  /** Estimates the heap of the state. It parses nothing, so a version counts without its text until it is indexed. */
  measure(): BytesByKind {
    return { schema_bytes: this.#bytes + this.#unindexed.size * VERSION_BYTES, schema_settings: this.#settingBytes }
  }

  /** All subjects in order, including the soft-deleted ones. */
  get subjects(): ReadonlyArray<string> {
    this.#sortedSubjects ??= [...this.#subjects.keys()].sort()
    return this.#sortedSubjects
  }

  versions(subject: string, withDeleted = false): ReadonlyArray<Version> {
    const all = this.#subjects.get(subject) ?? []
    return withDeleted ? all : all.filter(({ deleted }) => !deleted)
  }

  /** Finds a version, even if it is soft-deleted. */
  version(subject: string, version: number): Version | undefined {
    const all = this.versions(subject, true)
    const found = all[positionOf(all, version)]
    return found?.version === version ? found : undefined
  }

  /** Returns the versions that have this id in any context. */
  withId(id: number): ReadonlyArray<Version> {
    return this.#byId.get(id)
  }

  /** Returns the versions that have this GUID or hash. */
  withGuid(guid: string): ReadonlyArray<Version> {
    this.indexSome()
    return this.#byGuid.get(guid)
  }

  /** A GUID is the hash of the content, unless another registry has stored a different one. */
  guidOf(version: Version): string {
    return version.guid ?? this.hashOf(version)
  }

  /** Indexes about this many bytes of content, which a query must do otherwise. Returns whether any are left. */
  indexSome(bytes = Number.POSITIVE_INFINITY): boolean {
    let left = bytes
    for (const version of this.#unindexed) {
      if (left <= 0) return true
      left -= bytesOf(version)
      this.#unindexed.delete(version)
      this.#indexContent("add", version)
    }
    return false
  }

  referrersOf({ subject, version }: Version): ReadonlyArray<Version> {
    this.indexSome()
    return this.#referrers.get(`${version} ${subject}`)
  }

  /** Returns a setting of the subject, or else of its context, or else of the registry. */
  setting(kind: "configs" | "modes", scope: Scope, name: string): unknown {
    const context = scope === null ? DEFAULT_CONTEXT : contextOf(scope)
    const scopes = [scope, context === DEFAULT_CONTEXT ? null : qualify("", context), null]
    return scopes.map((one) => this[kind].get(one)?.[name]).find((value) => value !== undefined)
  }

  /** With `isDeletedLater`, the caller replays the key's tombstone before any query, so the value is not kept. */
  replay(record: RegistryRecord, storedKey: string, isDeletedLater = false): void {
    const key = keyOf(record)
    if (key !== storedKey) this.keyAliases.set(key, (this.keyAliases.get(key) ?? new Set()).add(storedKey))
    this.races.replay(record)
    if (this.races.hasLost(record)) return
    if (isDeletedLater && (record.type === "CONFIG" || record.type === "MODE")) return
    switch (record.type) {
      case "NOOP":
        return
      case "CLEAR_SUBJECT":
        return this.#clear(record.subject)
      case "SCHEMA": {
        const { subject, version, value } = record
        if (isDeletedLater && value) return this.#raiseId(contextOf(subject), value.id)
        const guid = record.hasConfluentGuid && value && (value.guid ?? this.#confluentHashOf(value))
        this.cleared.get(subject)?.delete(version)
        return this.#put(subject, version, guid ? copyOf(value, { guid }) : value)
      }
      case "HIGHEST_ID":
        return this.#raiseId(record.context, record.value)
      case "DELETE_SUBJECT":
        for (const version of this.versions(record.subject)) {
          if (version.version <= (record.value ?? 0))
            this.#put(version.subject, version.version, copyOf(version, { deleted: true }))
        }
        return
      default: {
        const settings = record.type === "CONFIG" ? this.configs : this.modes
        const globals = this.#globals[record.type]
        if (record.subject === null) globals[storedKey.includes(GLOBAL_SCOPE) ? 1 : 0] = record.value
        const value = record.subject === null ? (globals[0] ?? globals[1]) : record.value
        this.#settingBytes +=
          settingMemory(record.subject, value) - settingMemory(record.subject, settings.get(record.subject))
        if (value === undefined) settings.delete(record.subject)
        else settings.set(record.subject, value)
      }
    }
  }

  #clear(scope: Scope): void {
    const covers = (subject: string): boolean => scope === null || qualify("", contextOf(subject)) === scope
    const subjects = scope !== null && localName(scope) !== "" ? [scope] : [...this.#subjects.keys()].filter(covers)
    for (const { subject, version, deleted } of subjects.flatMap((one) => this.versions(one, true))) {
      if (!deleted) continue
      this.#put(subject, version, undefined)
      this.cleared.set(subject, (this.cleared.get(subject) ?? new Set<number>()).add(version))
    }
  }

  #raiseId(context: string, id: number): void {
    if (id > (this.highestIds.get(context) ?? -1)) this.highestIds.set(context, id)
  }

  #put(subject: string, number: number, version: Version | undefined): void {
    const versions = this.#subjects.get(subject) ?? []
    const position = positionOf(versions, number)
    if (versions[position]?.version === number) this.#index("remove", versions.splice(position, 1)[0]!)
    if (version !== undefined) {
      versions.splice(position, 0, version)
      this.#index("add", version)
      this.#raiseId(contextOf(subject), version.id)
    }
    if (costlyAssertions) this.#assertInvariants(subject, versions.slice(Math.max(0, position - 1), position + 2))
    if (this.#subjects.has(subject) === versions.length > 0) return
    this.#sortedSubjects = undefined
    if (versions.length === 0) this.#subjects.delete(subject)
    else this.#subjects.set(subject, versions)
  }

  #assertInvariants(subject: string, versions: ReadonlyArray<Version>): void {
    const highestId = this.highestIds.get(contextOf(subject)) ?? 0
    for (const [at, version] of versions.entries()) {
      assert(version.subject === subject, "a version must be listed under its subject")
      assert(at === 0 || versions[at - 1]!.version < version.version, "a subject's versions must be ascending")
      assert(version.id <= highestId, "no id may be above the highest id of its context")
      assert(this.withId(version.id).includes(version), "every version must be found by its id")
    }
  }

  #index(change: "add" | "remove", version: Version): void {
    this.#byId[change](version.id, version)
    if (change === "add") this.#unindexed.add(version)
    else if (!this.#unindexed.delete(version)) this.#indexContent("remove", version)
  }

  #indexContent(change: "add" | "remove", version: Version): void {
    this.#bytes += change === "add" ? versionMemory(version) : -versionMemory(version)
    if (costlyAssertions) assert(this.#bytes >= 0, "the registry's size must not be negative")
    const hash = this.hashOf(version)
    const guids = new Set([hash, version.guid ?? hash, hasContract(version) ? this.#confluentHashOf(version) : hash])
    for (const guid of guids) this.#byGuid[change](guid, version)
    for (const reference of version.references) {
      this.#referrers[change](`${reference.version} ${qualify(reference.subject, contextOf(version.subject))}`, version)
    }
  }
}

/** Returns the index of the first version that is not below `version`. */
const positionOf = (versions: ReadonlyArray<Version>, version: number): number => {
  let [low, high] = [0, versions.length]
  while (low < high) {
    const middle = (low + high) >> 1
    if (versions[middle]!.version < version) low = middle + 1
    else high = middle
  }
  return low
}
