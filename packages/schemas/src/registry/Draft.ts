/**
 * The state that the registry will have once some new versions are committed. The writer decides the later writes of a
 * group on it. A draft never changes the committed state, so a failed write needs no undo.
 */
import { keyOf, type RegistryRecord, type Version } from "./Records.ts"
import { type Md5, RegistryState } from "./RegistryState.ts"

/** What a task may use. The compiler reports a new member that the draft lacks. */
type Queries = Omit<RegistryState, "replay" | "indexSome" | "measure">

export class Draft {
  readonly state: RegistryState
  readonly #added: RegistryState

  constructor(committed: RegistryState, md5: Md5) {
    this.#added = new RegistryState(md5)
    this.state = unionOf(committed, this.#added) as RegistryState
  }

  /** Adds the records if they are all new versions. Otherwise returns false: a draft can hold no other change. */
  add(records: ReadonlyArray<RegistryRecord>): boolean {
    const isNewVersion = (record: RegistryRecord): boolean =>
      record.type === "SCHEMA" && this.state.version(record.subject, record.version) === undefined
    if (!records.every(isNewVersion)) return false
    for (const record of records) this.#added.replay(record, keyOf(record))
    return true
  }
}

const byNumber = (a: Version, b: Version): number => a.version - b.version

const unionOf = (committed: RegistryState, added: RegistryState): Queries => ({
  configs: committed.configs,
  modes: committed.modes,
  keyAliases: committed.keyAliases,
  cleared: committed.cleared,
  races: committed.races,
  setting: (...query) => committed.setting(...query),
  hashOf: (...query) => committed.hashOf(...query),
  guidOf: (...query) => committed.guidOf(...query),
  version: (...query) => committed.version(...query) ?? added.version(...query),
  versions: (...query) =>
    committed
      .versions(...query)
      .concat(added.versions(...query))
      .sort(byNumber),
  withId: (...query) => committed.withId(...query).concat(added.withId(...query)),
  withGuid: (...query) => committed.withGuid(...query).concat(added.withGuid(...query)),
  referrersOf: (...query) => committed.referrersOf(...query).concat(added.referrersOf(...query)),
  get subjects() {
    const fresh = added.subjects.filter((subject) => committed.versions(subject, true).length === 0)
    return committed.subjects.concat(fresh).sort()
  },
  get highestIds() {
    const ids = new Map(committed.highestIds)
    for (const [context, id] of added.highestIds) ids.set(context, Math.max(id, ids.get(context) ?? 0))
    return ids
  }
})
