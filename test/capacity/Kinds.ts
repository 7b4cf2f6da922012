/** The kinds of stored state, each with the bugs that fill it and the advised way to make room. */
import type { StateKind } from "@chronik-effect/core/memory/StateKinds.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import * as Bugs from "./Bugs.ts"
import { type Bug, PARTITIONS, PREFIX } from "./Bugs.ts"
import type { SmallNodes } from "./SmallNodes.ts"

export interface Row {
  /** Begins each name that the bug makes. */
  readonly label: string
  readonly what: string
  readonly bug: Bug
  /** What clients do with an entry after the node is full. It must succeed. */
  readonly use?: Bug
  /** The number of entries from which the size of one is measured. */
  readonly sample: number
  /** The multiple of its present size that an entry is charged, if it can grow without asking. */
  readonly reserve?: number
  /** Whether the row is only measured. Its entries take too long to fill a node, or no command removes them. */
  readonly isOnlyMeasured?: true
}

export interface Kind {
  readonly rows: ReadonlyArray<Row>
  /** Whether one node holds each entry, so that a cluster leaves room for a second copy. */
  readonly isCoordinated?: true
  /** A part of the warning's advice, which `free` follows. */
  readonly advice: string
  /** Removes the entry with this name, or all entries. */
  readonly free: (nodes: SmallNodes, name: string) => Promise<unknown>
}

const must = async (nodes: SmallNodes, ...args: ReadonlyArray<string>): Promise<void> => {
  const { code, stdout, stderr } = await nodes.command(...args)
  if (code !== 0) throw new Error(`${args.join(" ")} failed: ${stdout}${stderr}`)
}

const mustSend = async (nodes: SmallNodes, name: string, bug: Bug): Promise<void> => {
  const outcome = await Bugs.withRetries(bug, nodes, name)
  if (outcome.errorCode !== ErrorCode.NONE) throw new Error(`Cannot remove ${name}: ${JSON.stringify(outcome)}`)
}

const BY_PREFIX = {
  isCoordinated: true,
  advice: "group delete --prefix",
  free: (nodes: SmallNodes) => must(nodes, "group", "delete", "--prefix", PREFIX, "--yes")
} as const

const SHORT_EXPIRATION = [
  "transactional.id.expiration.ms=1000",
  "transaction.remove.expired.transaction.cleanup.interval.ms=1000"
].flatMap((setting) => ["--set", setting])

/** A consumer comes back to its group, fetches, commits further offsets, and repeats them. */
const resumed = (partitions: number, metadata = ""): Bug =>
  Bugs.inTurn(
    Bugs.joinClassic(true),
    Bugs.read,
    ...[1, 1].map((committedOffset) => Bugs.commit(partitions, { committedOffset, metadata }))
  )

const LONG_METADATA = "m".repeat(4_000)
/** A group counts with one member, which these groups lack. */
const WITHOUT_MEMBER = 1.7

const written = (partitions: number): Bug => Bugs.inTurn(Bugs.createTopic(partitions), Bugs.write(partitions))

const LONG = 2_000

/** The compiler rejects a new kind of stored state until it has a row here. */
export const KINDS: Readonly<Record<StateKind, Kind>> = {
  groups: {
    ...BY_PREFIX,
    rows: [
      {
        label: "offsets",
        what: "a group with 50 offsets",
        bug: Bugs.commit(PARTITIONS),
        use: resumed(PARTITIONS),
        sample: 1_000
      },
      {
        label: "offset",
        what: "a group with one offset",
        bug: Bugs.commit(1),
        use: resumed(1),
        sample: 3_000,
        reserve: WITHOUT_MEMBER
      },
      {
        label: "metadata",
        what: "a group with 50 offsets and 4,000 characters of metadata each",
        bug: Bugs.commit(PARTITIONS, { metadata: LONG_METADATA }),
        use: resumed(PARTITIONS, LONG_METADATA),
        sample: 200
      },
      {
        label: "classic",
        what: "a classic group that its member has left",
        bug: Bugs.joinClassic(true),
        use: Bugs.inTurn(Bugs.joinClassic(true), Bugs.read),
        reserve: WITHOUT_MEMBER,
        sample: 2_000
      },
      {
        label: "consumer",
        what: "a consumer group that its member has left",
        bug: Bugs.joinConsumer(true),
        sample: 1_000
      },
      {
        label: "member",
        what: "a classic group with a member",
        bug: Bugs.joinClassic(false),
        sample: 2_000,
        isOnlyMeasured: true
      },
      {
        label: "assigned",
        what: "a consumer group with a member that has 50 partitions",
        bug: Bugs.joinConsumer(false),
        sample: 500,
        isOnlyMeasured: true
      }
    ]
  },
  share_groups: {
    ...BY_PREFIX,
    rows: [
      {
        label: "share",
        what: "a share group on one partition",
        bug: Bugs.resetShare,
        sample: 3_000,
        reserve: WITHOUT_MEMBER
      }
    ]
  },
  share_partitions: {
    ...BY_PREFIX,
    rows: [{ label: "queue", what: "a share group on 50 partitions", bug: Bugs.joinShare, sample: 500 }]
  },
  transactional_ids: {
    isCoordinated: true,
    advice: "a lower transactional.id.expiration.ms",
    free: (nodes) => nodes.restart(SHORT_EXPIRATION),
    rows: [{ label: "id", what: "a transactional id", bug: Bugs.initializeTransactions(), sample: 20_000 }]
  },
  partitions: {
    advice: "topic delete",
    free: (nodes, name) => must(nodes, "topic", "delete", name, "--yes"),
    rows: [
      {
        label: "written",
        what: "a topic with 50 partitions and a record in each",
        bug: written(PARTITIONS),
        sample: 40
      },
      {
        label: "empty",
        what: "an empty topic with 50 partitions",
        bug: Bugs.createTopic(PARTITIONS),
        use: Bugs.write(PARTITIONS),
        sample: 60,
        reserve: 2
      },
      { label: "single", what: "a topic with one partition and a record", bug: written(1), sample: 1_000 }
    ]
  },
  schema_bytes: {
    advice: "schema delete",
    free: (nodes, name) => must(nodes, "schema", "delete", name, "--permanent", "--execute"),
    rows: [
      { label: "wide", what: "a schema with 300 fields", bug: Bugs.registerSchema(300), sample: 1_500 },
      {
        label: "narrow",
        what: "a schema with 5 fields",
        bug: Bugs.registerSchema(5),
        sample: 8_000,
        isOnlyMeasured: true
      }
    ]
  },
  schema_settings: {
    advice: "DELETE /config/",
    free: (nodes, name) => mustSend(nodes, name, () => Bugs.callRegistry(nodes, "DELETE", `/config/${name}`)),
    rows: [
      {
        label: "owner",
        what: "a subject's config with 10 kB of metadata",
        bug: Bugs.configureSubject(10_000),
        sample: 500
      },
      {
        label: "level",
        what: "a subject's compatibility",
        bug: Bugs.configureSubject(0),
        sample: 20_000,
        isOnlyMeasured: true
      }
    ]
  },
  acls: {
    advice: "acl remove",
    free: (nodes, name) => must(nodes, "acl", "remove", `User:${name.padEnd(LONG, "x")}`),
    rows: [
      {
        label: "long",
        what: "an ACL with names of 2,000 characters",
        bug: Bugs.padded(Bugs.createAcl, LONG),
        sample: 1_000
      },
      // The limit of 100,000 ACLs comes first.
      { label: "acl", what: "an ACL", bug: Bugs.createAcl, sample: 5_000, isOnlyMeasured: true }
    ]
  },
  users: {
    advice: "user remove",
    free: (nodes, name) => must(nodes, "user", "remove", name),
    rows: [{ label: "user", what: "a user", bug: Bugs.createUser, sample: 5_000 }]
  },
  quotas: {
    advice: "quota delete",
    free: (nodes, name) => must(nodes, "quota", "delete", "--client-id", name.padEnd(LONG, "x")),
    rows: [
      {
        label: "client",
        what: "a quota with a name of 2,000 characters",
        bug: Bugs.padded(Bugs.setQuota, LONG),
        sample: 2_000
      },
      { label: "quota", what: "a quota", bug: Bugs.setQuota, sample: 5_000, isOnlyMeasured: true }
    ]
  },
  configs: {
    advice: "kafka-client-metrics.sh --delete",
    free: (nodes, name) => mustSend(nodes, name, Bugs.unsubscribeFromMetrics),
    rows: [
      { label: "metrics", what: "a metrics subscription of 30 kB", bug: Bugs.subscribeToMetrics, sample: 200 },
      // The limit of 10,000 groups with configs comes first.
      { label: "config", what: "a group's config", bug: Bugs.configureGroup, sample: 5_000, isOnlyMeasured: true }
    ]
  }
}

export const ROWS: ReadonlyArray<Row & { readonly kind: StateKind }> = Object.entries(KINDS).flatMap(
  ([kind, { rows }]) => rows.map((row) => ({ ...row, kind: kind as StateKind }))
)
