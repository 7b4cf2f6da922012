/** Mutations of the proposals that replicate all partitions of a node together. */
import type { Edit, Mutation } from "../Mutation.ts"
import { defineMutation } from "./define.ts"
import { CRASHES, MUTE } from "./settings.ts"

const FOLLOWER = "core/src/replication/Follower.ts"
const INCOMING = "core/src/node/IncomingProposals.ts"
const OUTGOING = "core/src/node/OutgoingProposals.ts"

const LOSSY = [...CRASHES, "lossChance=0.05", "producers=3", "fsyncJitterMs=10"]

const mutation = (
  name: string,
  rule: number,
  file: string,
  find: string,
  replace: string,
  sets = LOSSY,
  also: ReadonlyArray<Edit> = []
): Mutation =>
  defineMutation(`proposal: ${name}`, `rule ${rule}`, file, find, replace, {
    sets: [...sets, "partitions=4", "inflightFramesMax=8"],
    seedsMax: 100,
    also
  })

export const PROPOSAL_MUTATIONS: ReadonlyArray<Mutation> = [
  mutation("an entry grows after it was sent", 39, "core/src/node/SenderInbox.ts", "entry.isSent = true", "{}"),
  mutation("an entry is appended after a gap", 40, FOLLOWER, " || verified.offset !== entry.baseOffset", "", LOSSY, [
    {
      file: `packages/${FOLLOWER}`,
      find: "log.end.offset === entry.baseOffset",
      replace: "log.end.offset <= entry.baseOffset"
    },
    { file: `packages/${FOLLOWER}`, find: " && entry.baseOffset === log.end.offset", replace: "" }
  ]),
  mutation(
    "an entry is acknowledged before it is durable",
    41,
    FOLLOWER,
    " && durablePosition.offset >= endOffset",
    ""
  ),
  mutation(
    "a range spans a lost entry",
    41,
    INCOMING,
    "range?.end === number && isFor(range, sender)) range.end++",
    "range !== undefined && isFor(range, sender)) range.end = number + 1"
  ),
  mutation(
    "an acknowledgement covers all earlier entries",
    41,
    OUTGOING,
    "if (message.first > this.#first)",
    "if (false)"
  ),
  mutation(
    "an entry is acknowledged although its replica has left the epoch",
    41,
    "core/src/replication/Replica.ts",
    '?? "withdrawn"',
    '?? "durable"',
    [...MUTE, "fsyncJitterMs=20"]
  )
]
