/**
 * The kinds of stored state that live in a node's heap. Each is a value of the label `limit` in the metric
 * `chronik_limit_usage_ratio`, and has rows in the table of `test/capacity/Kinds.ts`.
 */

interface KindText {
  readonly noun: string
  /** How to make room. */
  readonly advice: string
}

const DELETE_GROUPS =
  'Reuse group ids. Find unused groups with "chronik-effect group list", and delete them with ' +
  '"chronik-effect group delete --prefix PREFIX".'

export const STATE_KINDS = {
  groups: { noun: "groups and their offsets", advice: DELETE_GROUPS },
  share_groups: { noun: "share groups", advice: DELETE_GROUPS },
  share_partitions: { noun: "partitions of share groups", advice: DELETE_GROUPS },
  transactional_ids: {
    noun: "transactional ids",
    advice:
      "Reuse transactional ids. To remove unused ones, restart the nodes with a lower transactional.id.expiration.ms " +
      "and transaction.remove.expired.transaction.cleanup.interval.ms."
  },
  partitions: {
    noun: "topics and their partitions",
    advice: 'Find unused topics with "chronik-effect topic list", and delete them with "chronik-effect topic delete".'
  },
  schema_bytes: {
    noun: "schemas",
    advice: 'Delete unused subjects with "chronik-effect schema delete SUBJECT --permanent --execute".'
  },
  schema_settings: {
    noun: "settings of subjects",
    advice: "Delete the configs and modes of unused subjects, with DELETE /config/SUBJECT and DELETE /mode/SUBJECT."
  },
  acls: { noun: "ACLs", advice: 'Remove unused ACLs with "chronik-effect acl remove", or use prefixed ones.' },
  users: { noun: "users and delegation tokens", advice: 'Remove unused users with "chronik-effect user remove".' },
  quotas: { noun: "client quotas", advice: 'Remove unused quotas with "chronik-effect quota delete".' },
  configs: {
    noun: "configs of groups and of client metrics",
    advice:
      'Remove unused ones with "chronik-effect config alter group GROUP --unset NAME", or with ' +
      '"kafka-client-metrics.sh --delete".'
  }
} as const satisfies Record<string, KindText>

export type StateKind = keyof typeof STATE_KINDS

export const KIND_NAMES = Object.keys(STATE_KINDS) as ReadonlyArray<StateKind>

/** Estimated bytes of heap. */
export type BytesByKind = { readonly [Kind in StateKind]?: number }

const WIDE_CHARACTER = /[\u0100-\uffff]/

/** V8 stores a string with one byte per character if it can, and otherwise with two. */
export const textBytes = (text: string | null | undefined): number =>
  text == null || text === "" ? 0 : text.length * (WIDE_CHARACTER.test(text) ? 2 : 1)
