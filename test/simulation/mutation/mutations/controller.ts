/** Mutations of the controller (`core/controller`). */
import type { Mutation } from "../Mutation.ts"
import { CONTROLLER_DIES, CRASHES, CUT_OFF, MAJORITY_LOST, NO_FAULTS, QUICK, REASSIGNED } from "./settings.ts"

const CONTROLLER = "packages/core/src/controller"
const METADATA = "packages/core/src/metadata"
const NODE = "packages/core/src/node"

export const CONTROLLER_MUTATIONS: ReadonlyArray<Mutation> = [
  {
    name: "controller: elect the preferred replica whatever it holds",
    rule: "rule 14",
    what: "Log positions are ignored: the preferred replica wins if it has responded.",
    file: `${CONTROLLER}/LeaderSelection.ts`,
    find: "return candidate.electable && reached.length >= majority",
    replace: "return candidate.electable && reached.length > 0",
    also: [
      {
        file: `${CONTROLLER}/LeaderSelection.ts`,
        find: "const order = found === undefined ? 1 : comparePositions(candidate.position, found.position)",
        replace: "const order = found === undefined ? 1 : 0"
      }
    ],
    seedsMax: 100,
    sets: CRASHES
  },
  {
    name: "controller: elect by length alone",
    rule: "rule 14",
    what: "Positions are compared by offset, whatever their epoch is.",
    file: "packages/core/src/replication/OffsetAndEpoch.ts",
    find: "export const minPosition",
    replace:
      "export const compareOffsets = (a: OffsetAndEpoch, b: OffsetAndEpoch): number => a.offset - b.offset\nexport const minPosition",
    also: [
      {
        file: `${CONTROLLER}/LeaderSelection.ts`,
        find: "import { comparePositions, type OffsetAndEpoch }",
        replace: "import { compareOffsets as comparePositions, type OffsetAndEpoch }"
      }
    ],
    seedsMax: 1000,
    sets: CUT_OFF
  },
  {
    name: "controller: elect with less than a majority",
    rule: "rule 26",
    what: "Half of the counted replicas are enough to elect, so RF - Q + 1 of two is one.",
    file: `${METADATA}/Replicas.ts`,
    find: "Math.floor(counted / 2) + 1",
    replace: "Math.max(1, Math.floor(counted / 2))",
    seedsMax: 60,
    sets: CRASHES
  },
  {
    name: "controller: a lagging node reports an empty log",
    rule: "rule 11",
    what:
      "A node responds before it has caught up with the controller's metadata, and a missing replica counts as " +
      "an empty log.",
    file: `${NODE}/PromiseRequests.ts`,
    find: "if (request.metadataOffset <= this.#ports.image().offset) return this.#makePromises(from, request)",
    replace: "if (request.metadataOffset >= 0) return this.#makePromises(from, request)",
    also: [
      {
        file: `${NODE}/PromiseRequests.ts`,
        find: `reply({ _tag: "NotHosted" })`,
        replace: `reply({ _tag: "Position", position: { epoch: 0, offset: 0 } })`
      }
    ],
    seedsMax: 400,
    sets: [...CRASHES, "downMs=5"]
  },
  {
    name: "controller: an open election is not resolved",
    rule: "rule 12",
    what: "A promise beyond the image's epoch is no reason to elect, as long as the old leader is alive.",
    file: `${CONTROLLER}/Elections.ts`,
    find: "if (tracked.promised > tracked.image.leaderEpoch) return true",
    replace: "",
    seedsMax: 80,
    sets: CONTROLLER_DIES
  },
  {
    name: "controller: a set change needs no confirmation",
    rule: "rule 17",
    what: "The next change of the counted replicas is proposed before the last one is confirmed.",
    file: `${CONTROLLER}/Reassignment.ts`,
    find: "if (!tracked.confirmed || !ready) return undefined",
    replace: "if (!ready) return undefined",
    also: [
      {
        file: `${CONTROLLER}/Reassignment.ts`,
        find: `if (!tracked.confirmed && !(step._tag === "Abandon" && lacksQuorum)) return undefined`,
        replace: ""
      }
    ],
    seedsMax: 20,
    sets: REASSIGNED
  },
  {
    name: "controller: a confirmation of another version counts",
    rule: "rule 30",
    what: "The leader's reports are accepted regardless of their config version.",
    file: `${CONTROLLER}/Reports.ts`,
    find: "return report.configVersion === configVersion",
    replace: "return report.configVersion <= configVersion",
    seedsMax: 60,
    sets: REASSIGNED
  },
  {
    name: "controller: learners count in elections",
    rule: "rule 17",
    what: "Replicas that are being added count as voters in elections.",
    file: `${METADATA}/Replicas.ts`,
    find: "replicasWhere(partition, (node) => !partition.adding.includes(node))",
    replace: "replicasWhere(partition, (node) => partition.replicas.includes(node))",
    seedsMax: 40,
    sets: [...REASSIGNED, "bias=none", "faultEveryMs=200", "crashWeight=1"]
  },
  {
    name: "controller: a restarted leader is not replaced",
    rule: "rule 19",
    what: "A leader that restarted unnoticed is mistaken for the incarnation that was elected.",
    file: `${CONTROLLER}/Electorate.ts`,
    find: "return leader === null || !this.#isLive(tracked, leader) || this.hasRestarted(tracked)",
    replace: "return leader === null || !this.#isLive(tracked, leader)",
    seedsMax: 30,
    sets: [...QUICK, "voters=3", "observers=2", "bias=restartNewLeader", "biasPartitionsOnly=true", "biasChance=0.5"]
  },
  {
    name: "controller: an unclean election is not marked as unclean",
    rule: "rule 21",
    what: "The command of an unclean election looks like that of a clean one.",
    file: `${CONTROLLER}/Elections.ts`,
    find: "election: { leader: leader.node, leaderEpoch: election.epoch, unclean, directoryId: leader.directoryId }",
    replace:
      "election: { leader: leader.node, leaderEpoch: election.epoch, unclean: false && unclean, directoryId: leader.directoryId }",
    seedsMax: 60,
    sets: [...MAJORITY_LOST, "uncleanElections=true"]
  },
  {
    name: "controller: the time of its own pause counts",
    rule: "rule 16",
    what: "A controller that was paused considers every node dead when it resumes.",
    file: `${CONTROLLER}/Liveness.ts`,
    find: "if (pausedMs > 2 * heartbeatMs) {",
    replace: "if (nowMs < 0) {",
    seedsMax: 20,
    sets: [
      ...QUICK,
      "voters=1",
      "observers=3",
      "membershipEveryMs=0",
      "wipesMax=0",
      ...NO_FAULTS,
      "pauseWeight=1",
      "faultEveryMs=300",
      "faultMs=500"
    ]
  },
  {
    name: "controller: a new controller grants no sessions",
    rule: "rule 16",
    what: "A new controller immediately fences every node that has not yet sent a heartbeat.",
    file: `${CONTROLLER}/Liveness.ts`,
    find: "const timer = this.#timerFrom(nowMs)",
    replace: "const timer = this.#timerFrom(nowMs - options.sessionMs)",
    seedsMax: 20,
    sets: [
      ...QUICK,
      "voters=3",
      "observers=1",
      "membershipEveryMs=0",
      "wipesMax=0",
      ...NO_FAULTS,
      "crashWeight=1",
      "faultEveryMs=300",
      "downMs=300"
    ]
  },
  {
    name: "controller: a fenced node is elected",
    rule: "rule 13",
    what: "Any replica that has promised can be elected, and the command does not check that it is still alive.",
    file: `${CONTROLLER}/Electorate.ts`,
    find: "electable: this.#work.isLive(replica)",
    replace: "electable: true",
    also: [
      {
        file: `${METADATA}/ReplayPartitions.ts`,
        find: "!broker.fenced &&",
        replace: ""
      }
    ],
    scenario: "controller/lost-commands",
    seedsMax: 1,
    sets: []
  },
  {
    name: "controller: an unclean election where it is forbidden",
    rule: "rule 21",
    what: "Unclean elections are held without asking whether the topic allows them.",
    file: `${CONTROLLER}/Elections.ts`,
    find: "return topic !== undefined && this.#work.options.uncleanElection(topic)",
    replace: "return topic !== undefined",
    seedsMax: 80,
    sets: [...MAJORITY_LOST, "uncleanElections=false"]
  },
  {
    name: "controller: promises beyond the image are ignored",
    rule: "rule 12",
    what: "Replicas' reports of promises beyond the image's epoch are ignored.",
    file: `${CONTROLLER}/Reports.ts`,
    find: "return this.#elections.onPromiseAhead(tracked, promised)",
    replace: "return promised < 0 && this.#elections.onPromiseAhead(tracked, promised)",
    seedsMax: 80,
    sets: CONTROLLER_DIES
  },
  {
    name: "controller: one of two is elected though their set is unconfirmed",
    rule: "rule 17",
    what:
      "If the other disk is lost, one replica decides the election, even if records may have been committed " +
      "without it.",
    file: `${CONTROLLER}/Electorate.ts`,
    find: "remaining >= majority || confirmedVersion !== image.configVersion",
    replace: "remaining >= majority || confirmedVersion < 0",
    // Because of rule 36, an even set is unconfirmed only after a change that was stored without an announcement.
    scenario: "controller/given-up",
    seedsMax: 1,
    sets: []
  }
]
