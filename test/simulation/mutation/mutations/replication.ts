/**
 * Mutations of partition replication: the state machine (`core/replication`) and the rules that its simulated driver
 * enforces.
 */
import type { Mutation } from "../Mutation.ts"
import { CONTROLLER_DIES, CRASHES, CUT_OFF, FIGURE_8, MUTE, QUICK, REASSIGNED, THREE, WIPES } from "./settings.ts"

const REPLICATION = "packages/core/src/replication"
const NODE = "test/simulation/node"
const PLACEMENT = "packages/core/src/node/ReplicaPlacement.ts"

export const REPLICATION_MUTATIONS: ReadonlyArray<Mutation> = [
  {
    name: "partition: acknowledge before durable",
    rule: "rule 1",
    what: "A follower acknowledges verified records before they are durable.",
    file: `${REPLICATION}/Follower.ts`,
    find: "const verified = minPosition(this.#verified, writes.durablePosition)",
    replace: "const verified = this.#verified",
    seedsMax: 60,
    sets: [...THREE, "safetyMs=800"]
  },
  {
    name: "partition: the leader counts itself before its disk does",
    rule: "rule 1",
    what: "The leader counts toward the quorum with its log end, durable or not.",
    file: `${REPLICATION}/Leader.ts`,
    find: "const own = durablePosition.epoch === this.epoch ? durablePosition.offset : NOT_HELD",
    replace: "const own = this.#context.log.end.offset + 0 * durablePosition.offset",
    seedsMax: 100,
    sets: [...THREE, "safetyMs=800"]
  },
  {
    name: "partition: the log end is reported as the match",
    rule: "rule 1",
    what: "A follower reports its log end as a position in the leader's epoch, including a divergent tail.",
    file: `${REPLICATION}/Follower.ts`,
    find: "const verified = minPosition(this.#verified, writes.durablePosition)",
    replace: "const verified = { epoch: this.epoch, offset: writes.durablePosition.offset }",
    also: [
      {
        file: `${REPLICATION}/Leader.ts`,
        find: "verified.offset <= log.watermarks.logStartOffset || log.contains(verified)",
        replace: "verified.offset >= -1"
      }
    ],
    seedsMax: 40,
    sets: FIGURE_8
  },
  {
    name: "partition: the epoch start record is not required",
    rule: "rule 1",
    what: "A follower whose log is long enough counts without the start record of the leader's epoch (figure 8).",
    file: `${REPLICATION}/Leader.ts`,
    find: "return match !== undefined && match.epoch === this.epoch ? match.offset : NOT_HELD",
    replace: "return match !== undefined ? match.offset : NOT_HELD",
    seedsMax: 80,
    sets: FIGURE_8
  },
  {
    name: "partition: a stale append truncates the log",
    rule: "rule 2",
    what: "An append request that ends inside the log truncates the rest, although nothing conflicts.",
    file: `${REPLICATION}/Divergence.ts`,
    find: "if (until < localUntil) return { agreed: { epoch, offset: until }, contradicted: remoteStart !== undefined }",
    replace: "if (until < localUntil) return { agreed: { epoch, offset: until }, contradicted: true }",
    also: [
      {
        file: `${REPLICATION}/Follower.ts`,
        find: "this.#verified === undefined || comparePositions(this.#verified, to) <= 0",
        replace: "to.offset >= 0"
      },
      {
        file: `${REPLICATION}/Follower.ts`,
        find: 'assert(\n      comparePositions(verified, this.#acknowledged) >= 0,\n      "an acknowledgement must not be lower than an earlier one"\n    )',
        replace: ""
      }
    ],
    seedsMax: 40,
    sets: [
      "voters=3",
      "replicationFactor=3",
      "duplicateChance=0.2",
      "reorderChance=0.5",
      "jitterMs=20",
      "inflightFramesMax=8",
      "safetyMs=1500"
    ]
  },
  {
    name: "partition: a follower commits up to its log end",
    rule: "rule 3",
    what: "A follower's high watermark is min(leader's, own log end), a divergent tail included.",
    file: `${REPLICATION}/Follower.ts`,
    find: "const offset = Math.min(request.highWatermark, request.end.offset)",
    replace: "const offset = Math.min(request.highWatermark, this.#context.log.end.offset)",
    also: [
      {
        // Otherwise a probe that carries the epoch start record truncates the tail before it is committed.
        file: `${REPLICATION}/Requesting.ts`,
        find: "markers: log.markers.between(previous.epoch, limit, REQUEST_EPOCHS_MAX)",
        replace: "markers: records ? log.markers.between(previous.epoch, limit, REQUEST_EPOCHS_MAX) : []"
      }
    ],
    seedsMax: 200,
    sets: FIGURE_8
  },
  {
    name: "partition: cursors are offsets",
    rule: "rule 4",
    what: "A follower whose offset equals the leader's is sent nothing, not even the epoch start record.",
    file: `${REPLICATION}/FollowerProgress.ts`,
    find: "if (comparePositions(this.next, logEnd) < 0) return true",
    replace: "if (this.next.offset < logEnd.offset) return true",
    also: [
      {
        file: `${REPLICATION}/Requesting.ts`,
        find: "markers: log.markers.between(previous.epoch, limit, REQUEST_EPOCHS_MAX)",
        replace: "markers: records ? log.markers.between(previous.epoch, limit, REQUEST_EPOCHS_MAX) : []"
      }
    ],
    seedsMax: 20,
    sets: [...CRASHES, "producers=1", "produceEveryMs=1000"]
  },
  {
    name: "partition: waiters outlive their epoch",
    rule: "rule 5",
    what: "A deposed leader's waiters are not failed, so they succeed by the offset alone when it follows another.",
    file: `${NODE}/SimReplica.ts`,
    find: "const left = this.#waiters\n    this.#waiters = []",
    replace: "const left: Array<Waiter> = []",
    seedsMax: 100,
    sets: [...CUT_OFF, "produceTimeoutMs=1500"]
  },
  {
    name: "partition: min.insync above the majority is ignored",
    rule: "rule 6",
    what: "A majority commits, whatever min.insync.replicas says.",
    file: `${REPLICATION}/CommitQuorum.ts`,
    find: "held.byMajority === NOT_HELD ? NOT_HELD : Math.max(epochStartOffset, held.byQuorum)",
    replace: "held.byMajority === NOT_HELD ? NOT_HELD : Math.max(epochStartOffset, held.byMajority)",
    seedsMax: 60,
    sets: [...THREE, "minInSync=3", "safetyMs=800"]
  },
  {
    name: "partition: the epoch start record needs min.insync",
    rule: "rule 6",
    what: "The log up to the leader's epoch start record is committed only by Q replicas, not by a majority.",
    file: `${REPLICATION}/CommitQuorum.ts`,
    find: "held.byMajority === NOT_HELD ? NOT_HELD : Math.max(epochStartOffset, held.byQuorum)",
    replace: "held.byQuorum + 0 * epochStartOffset",
    seedsMax: 60,
    sets: [...THREE, "minInSync=3", "bias=killNewLeader", "safetyMs=1500"]
  },
  {
    name: "partition: a quorum below the majority",
    rule: "rule 26",
    what: "min.insync.replicas alone says how many replicas commit.",
    file: `${REPLICATION}/CommitQuorum.ts`,
    find: "Math.max(majorityOf(counted), minInSync)",
    replace: "Math.min(counted, minInSync)",
    also: [
      {
        file: `${REPLICATION}/CommitQuorum.ts`,
        find: `assert(held.byQuorum <= held.byMajority, "a majority must hold everything that a quorum holds")`,
        replace: ""
      }
    ],
    seedsMax: 60,
    sets: [...THREE, "minInSync=1", "safetyMs=800"]
  },
  {
    name: "partition: a follower below the log start is not reset",
    rule: "rule 7",
    what: "A follower whose log ends before the leader's starts reports a mismatch forever.",
    file: `${REPLICATION}/Follower.ts`,
    find: "if (!held && request.previous.offset !== request.logStartOffset) {",
    replace: "if (!held) {",
    seedsMax: 600,
    sets: [
      "voters=3",
      "replicationFactor=3",
      "deleteRecordsEveryMs=50",
      "crashWeight=1",
      "downMs=300",
      "faultEveryMs=100",
      "safetyMs=1500"
    ]
  },
  {
    name: "partition: an append carries epoch start records from beyond its end",
    rule: "rule 7",
    what: "A bulk transfer carries all planned epoch start records, even those beyond its end.",
    file: `${REPLICATION}/Requesting.ts`,
    find: "planned.length === 0 ? planned : planned.filter((marker) => marker.offset <= endOffset)",
    replace: "planned",
    seedsMax: 150,
    sets: [
      "voters=3",
      "replicationFactor=3",
      "observers=1",
      "inflightBytesMax=200",
      "bias=killNewLeader",
      "reassignEveryMs=100",
      "safetyMs=1500"
    ]
  },
  {
    name: "partition: the hint of a mismatch is ignored",
    rule: "rule 8",
    what: "The leader probes the same position again instead of skipping an epoch.",
    file: `${REPLICATION}/Leader.ts`,
    find: "follower.probeFrom(comparePositions(next, follower.next) < 0 ? next : log.start)",
    replace: "follower.probeFrom(comparePositions(next, next) < 0 ? next : follower.next)",
    seedsMax: 40,
    sets: FIGURE_8
  },
  {
    name: "partition: a promise does not bind the leader",
    rule: "rule 9",
    what: "The leader of an epoch promises the next one and keeps appending and committing.",
    file: `${REPLICATION}/Replica.ts`,
    find: "if (this.epoch < epoch) this.#leaveRole()",
    replace: "if (this.epoch < epoch && this.#leader === undefined) this.#leaveRole()",
    seedsMax: 150,
    sets: [...CONTROLLER_DIES, "handOverEveryMs=60", "transferMs=50"]
  },
  {
    name: "partition: a promise does not bind followers",
    rule: "rule 9",
    what: "A follower that has promised a newer epoch still accepts appends from the old leader.",
    file: `${REPLICATION}/Replica.ts`,
    find: "if (this.epoch < epoch) this.#leaveRole()",
    replace: "if (this.epoch < epoch && this.#leader !== undefined) this.#leaveRole()",
    also: [
      {
        file: `${REPLICATION}/Replica.ts`,
        find: "const newest = Math.max(promised, epoch)",
        replace: "const newest = Math.min(Math.max(promised, epoch), epoch)"
      },
      {
        file: `${REPLICATION}/Follower.ts`,
        find: "request.epoch === this.epoch && log.promised <= this.epoch",
        replace: "request.epoch === this.epoch"
      }
    ],
    seedsMax: 800,
    sets: MUTE
  },
  {
    name: "partition: a promise is skipped",
    rule: "rule 9",
    what: "A replica reports its position and promises nothing.",
    file: `${REPLICATION}/Replica.ts`,
    find: "this.#log.promise(epoch, true)",
    replace: `if (epoch > 0) {
      this.#event({ _tag: "Promised", epoch, position: this.#log.end })
      return { _tag: "Pending" }
    }`,
    seedsMax: 40,
    sets: MUTE
  },
  {
    name: "partition: a promise is sent before it is durable",
    rule: "rule 10",
    what: "The position is sent immediately, so a crash can undo the promise and part of the reported log.",
    file: `${REPLICATION}/Replica.ts`,
    find: "this.#log.promise(epoch, true)",
    replace: `this.#log.promise(epoch, false)
    this.#event({ _tag: "Promised", epoch, position: this.#log.end })`,
    seedsMax: 60,
    sets: [...MUTE, "fsyncMs=10", "fsyncJitterMs=15", "downMs=5", "crashWeight=1", "faultEveryMs=60"]
  },
  {
    name: "partition: confirmed without the data",
    rule: "rule 17",
    what: "A version of the set is reported as confirmed as soon as the leader has applied it.",
    file: `${REPLICATION}/Leader.ts`,
    find: "if (this.#confirmed || !this.#epochCommitted || held.byMajority < this.#confirmTarget) return",
    replace: "if (this.#confirmed || held.byMajority < NOT_HELD) return",
    seedsMax: 20,
    sets: REASSIGNED
  },
  {
    name: "partition: a learner is counted in the quorum",
    rule: "rule 17",
    what: "What learners hold counts towards the high watermark.",
    file: `${REPLICATION}/Leader.ts`,
    find: "const held = heldBy(this.#offsets, this.#assignment.minInSync)",
    replace: `const offsets = this.#offsets
    for (const learner of this.#followers.filter((one) => !one.counted)) {
      offsets[offsets.indexOf(Math.min(...offsets))] = this.#offsetOf(learner)
    }
    const held = heldBy(offsets, this.#assignment.minInSync)`,
    seedsMax: 60,
    sets: [...REASSIGNED, "bias=none", "faultEveryMs=200", "crashWeight=1"]
  },
  {
    name: "partition: responses from another disk count",
    rule: "rule 18",
    what: "Replicas are compared by node, and a node hosts a replica regardless of the disk that it was counted on.",
    file: `${REPLICATION}/Assignment.ts`,
    find: "a.node === b.node && a.directoryId === b.directoryId",
    replace: "a.node === b.node",
    also: [
      {
        file: PLACEMENT,
        find: "(id, i) => id === node && partition.directories[i] === directoryId",
        replace: "(id) => id === node"
      }
    ],
    seedsMax: 200,
    sets: WIPES
  },
  {
    name: "partition: a restarted process leads its old epoch",
    rule: "rule 19",
    what: "A node leads every partition that the image assigns to it, even if an earlier incarnation was elected.",
    file: `${REPLICATION}/Replica.ts`,
    find: "return isCounted && assignment.mayLead ? ",
    replace: "return isCounted ? ",
    seedsMax: 20,
    sets: [...QUICK, "voters=3", "observers=2", "bias=restartNewLeader", "biasPartitionsOnly=true", "biasChance=0.5"]
  },
  {
    name: "partition: producers' state is not rewound",
    rule: "rule 22",
    what:
      "A truncation keeps the sequence numbers of the removed batches, so a retry is mistaken for a duplicate of " +
      "a batch that is gone.",
    file: `${NODE}/PartitionLog.ts`,
    find: "if (!this.#producers.truncateTo(offset)) this.#producers = this.#replayed(Number.POSITIVE_INFINITY)",
    replace: "",
    seedsMax: 500,
    sets: [...FIGURE_8, "idempotentShare=1"]
  },
  {
    name: "partition: a duplicate is acknowledged immediately",
    rule: "rule 22",
    what: "A retry of a batch that is stored but not committed is acknowledged.",
    file: `${NODE}/ReplicaDriver.ts`,
    find: "return shell.wait(epoch, duplicate.endOffset, expiresMs, settled(duplicate.baseOffset))",
    replace: "return settled(duplicate.baseOffset)(ErrorCode.NONE)",
    seedsMax: 30,
    sets: [
      "voters=3",
      "replicationFactor=3",
      "bias=isolateLeader",
      "idempotentShare=1",
      "produceTimeoutMs=100",
      "safetyMs=1500"
    ]
  },
  {
    name: "partition: a removal replayed after a restart drops a later log",
    rule: "rule 17",
    what: "A restarted node that replays a removal drops the log that was created after that removal.",
    file: PLACEMENT,
    find: "if ((this.#since.get(key) ?? 0) > offset) return",
    replace: "",
    also: [
      {
        file: PLACEMENT,
        find: "if (since > offset) return undefined",
        replace: ""
      }
    ],
    seedsMax: 150,
    sets: [...REASSIGNED, "bias=none", "faultEveryMs=150", "crashWeight=1", "downMs=50", "snapshotAfterBytes=1000000"]
  }
]
