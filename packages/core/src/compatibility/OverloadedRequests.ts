/**
 * The releases up to 4fcd69e have no private calls, and put these values into Kafka's requests instead. The files of the
 * same name in `client` and `server` translate between both forms.
 */

/** A Produce request with this `acks` is ImportBatches. Its transactional id is the source. Apache Kafka rejects it. */
export const IMPORT_ACKS = -1_000
/** An import with this source and null records is CheckImportBacklog. */
export const BACKLOG_SOURCE = "backlog"

/** An OffsetCommit with this generation is CommitMirrorOffsets. Its member id is the start of `import.source`. */
export const MIRROR_GENERATION = -1_000
/** Its leader epochs are the expected offsets, modulo this number. */
export const EXPECTED_OFFSET_MODULUS = 2 ** 31

/** An ElectLeaders request with one of these election types is ResetPartition. */
export const ResetElection = { PLAN: 100, EXECUTE: 101 } as const

/** An IncrementalAlterConfigs request that sets only this config of a broker is AlterMembership. */
export const MEMBERSHIP_KEY = "cluster.standing"
