/**
 * Deletes subjects and versions. A soft deletion hides a version, but its schema stays readable by id. A permanent
 * deletion must follow a soft one, and removes the version.
 */
import { copyOf } from "./LazyVersion.ts"
import { findVersion, versionsOf } from "./Queries.ts"
import type { RegistryRecord, Version } from "./Records.ts"
import { Code, fail } from "./RegistryError.ts"
import type { RegistryState } from "./RegistryState.ts"
import { checkWritable } from "./Settings.ts"
import { contextOf } from "./Subject.ts"
import { type Outcome, outcome } from "./Task.ts"

const SOFT_DELETED = "was soft deleted. Set permanent=true to delete permanently"
const NOT_SOFT_DELETED = "was not deleted first before being permanently deleted"

/** A soft-deleted schema is still read by id, so its references may be hidden, but not removed. */
const checkUnreferenced = (state: RegistryState, versions: ReadonlyArray<Version>, permanent: boolean): void => {
  const deleting = new Set(versions)
  for (const version of versions) {
    const referrer = state.referrersOf(version).find((one) => (permanent || !one.deleted) && !deleting.has(one))
    if (referrer === undefined) continue
    fail(
      Code.REFERENCED,
      "One or more references exist to the schema. " +
        `The schema with id ${referrer.id} references version ${version.version} of "${version.subject}". ` +
        `Delete that schema first${permanent ? ", permanently" : ""}.`
    )
  }
}

const tombstones = (
  state: RegistryState,
  subject: string,
  versions: ReadonlyArray<Pick<Version, "version">>
): Array<RegistryRecord> => {
  const context = contextOf(subject)
  return [
    { type: "HIGHEST_ID", context, value: state.highestIds.get(context) ?? 0 },
    ...versions.map(({ version }) => ({ type: "SCHEMA", subject, version }) as const)
  ]
}

/** A subject loses its settings when its last version is deleted permanently. */
const settingTombstones = ({ configs, modes }: RegistryState, subject: string): ReadonlyArray<RegistryRecord> => [
  ...(configs.has(subject) ? [{ type: "CONFIG", subject } as const] : []),
  ...(modes.has(subject) ? [{ type: "MODE", subject } as const] : [])
]

export const deleteSubject = (state: RegistryState, subject: string, permanent: boolean): Outcome => {
  const all = versionsOf(state, subject, true)
  const live = state.versions(subject)
  checkWritable(state, subject)
  if (permanent && live.length > 0) {
    fail(Code.SUBJECT_NOT_SOFT_DELETED, `Subject '${subject}' ${NOT_SOFT_DELETED}`)
  }
  if (!permanent && live.length === 0) {
    fail(Code.SUBJECT_SOFT_DELETED, `Subject '${subject}' ${SOFT_DELETED}`)
  }
  const versions = permanent ? all : live
  checkUnreferenced(state, versions, permanent)
  const numbers = versions.map(({ version }) => version)
  const records: ReadonlyArray<RegistryRecord> = permanent
    ? [...tombstones(state, subject, all), { type: "DELETE_SUBJECT", subject }, ...settingTombstones(state, subject)]
    : [{ type: "DELETE_SUBJECT", subject, value: all.at(-1)!.version }]
  // Compaction will drop the earlier DELETE_SUBJECT record, without which the cleared versions would return.
  const unused = [...(state.cleared.get(subject) ?? [])].map((version) => ({ version }))
  return outcome(numbers, unused.length === 0 ? records : [...tombstones(state, subject, unused), ...records])
}

export const deleteVersion = (state: RegistryState, subject: string, which: string, permanent: boolean): Outcome => {
  const found = findVersion(state, subject, which, permanent || /^\d+$/.test(which))
  const { version, deleted } = found
  const name = `Subject '${subject}' Version ${version}`
  checkWritable(state, subject)
  if (permanent && !deleted) fail(Code.VERSION_NOT_SOFT_DELETED, `${name} ${NOT_SOFT_DELETED}`)
  if (!permanent && deleted) fail(Code.VERSION_SOFT_DELETED, `${name} ${SOFT_DELETED}`)
  checkUnreferenced(state, [found], permanent)
  if (!permanent)
    return outcome(version, [{ type: "SCHEMA", subject, version, value: copyOf(found, { deleted: true }) }])
  const isLast = state.versions(subject, true).length === 1
  return outcome(version, [
    ...tombstones(state, subject, [found]),
    ...(isLast ? settingTombstones(state, subject) : [])
  ])
}
