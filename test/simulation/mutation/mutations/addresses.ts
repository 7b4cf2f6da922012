/** Mutations of the rules by which a node is followed to a new address, and a last node runs alone. */
import type { Mutation } from "../Mutation.ts"
import { mutationsOf } from "./define.ts"

const REVIEW = "core/src/node/AddressChange.ts"
const DISCOVERY = "core/src/node/PeerDiscovery.ts"
const ONLY_REPLICA = "a clone does not replace the only replica during an outage"
const STALE_NODE = "the copy of a stopped node forms no majority with a node that missed its restart"
const LEFT_BEHIND = "a directory that a move left behind does not return through an old --peer list"
const ALONE = "the last node of a cluster runs with and without peers"

const mutation = mutationsOf("rule 49")
const standalone = mutationsOf("a standalone node")

export const ADDRESS_MUTATIONS: ReadonlyArray<Mutation> = [
  mutation("a clone replaces a replica that others rely on", REVIEW, "atRisk.length === 0", "true", ONLY_REPLICA),
  mutation(
    "any graceful stop proves a directory complete",
    REVIEW,
    " && followsRegisteredRun",
    "",
    "a clone that was stopped gracefully does not pass for complete"
  ),
  mutation(
    "a crashed node is followed without a controller",
    REVIEW,
    'if (role !== "controller") return',
    'if (role !== "controller") return FOLLOW ??',
    "a majority that moves after a crash needs an operator's list"
  ),
  mutation(
    "another directory is followed",
    REVIEW,
    "if (!isSameDirectory) return",
    "if (!isSameDirectory) return FOLLOW ??",
    "an empty node with a member's id does not replace it during an outage"
  ),
  mutation(
    "a run in another cluster passes for a restart",
    REVIEW,
    "claim.registeredAs !== registered.incarnation",
    "false",
    "a crashed node of a staging copy does not replace its original"
  ),
  mutation(
    "a node without contact to all voters follows",
    DISCOVERY,
    " && voters().every(isInContact)",
    "",
    STALE_NODE
  ),
  mutation(
    "a node follows before the voters can elect",
    DISCOVERY,
    "nowMs - (caller.unledSinceMs ?? nowMs) >= MOVE_MS",
    "isUnled",
    STALE_NODE
  ),
  mutation(
    "a known clone is followed",
    DISCOVERY,
    "return contacts.isDuplicate(",
    "return false && contacts.isDuplicate(",
    "a clone that has run beside its original does not replace it later"
  ),
  mutation(
    "a lone copy asks to be followed",
    DISCOVERY,
    "this.#configured.length > 1",
    "true",
    "a copy that lists only itself does not replace its original"
  ),
  mutation(
    "a frozen node's address is vacant",
    "server/src/peer/PeerLink.ts",
    ' && this.#lastEnd._tag !== "no-handshake"',
    "",
    "a clone does not replace a frozen node"
  ),
  mutation(
    "a move does not outdate the directory left behind",
    "server/src/Cluster.ts",
    "if (node.hasMoved)",
    "if (false)",
    LEFT_BEHIND
  ),
  mutation("an outdated copy hides a live node", REVIEW, "? WAIT : OUTDATED", "? WAIT : WAIT", LEFT_BEHIND),
  standalone(
    "a last node stays out of its in-sync sets",
    "server/src/Standalone.ts",
    " || leader !== config.nodeId || !isr.includes(config.nodeId)",
    "",
    ALONE
  ),
  standalone(
    "a last node changes its cluster id",
    "server/src/cluster/FormerMember.ts",
    "if (file === undefined)",
    "if (true)",
    ALONE
  )
]
