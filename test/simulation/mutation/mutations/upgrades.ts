/** Mutations that take away a node's way back to the previous release, or let that release open newer data. */
import type { Mutation } from "../Mutation.ts"
import { mutationsByScene } from "./define.ts"

const foundBy = mutationsByScene("upgrades")
const held = foundBy("an upgrade is held by one node, also while that node is down")
const remembered = foundBy("an upgrade stays held after a restart or a rebuild without the setting")
const replaced = foundBy("an upgrade can be abandoned on an empty and on a rebuilt disk")
const gated = foundBy("an upgrade must end before new commands are used")
const former = foundBy("an upgrade keeps the former directories of a node")

const REGISTRATION = "core/src/metadata/RegistrationCodec.ts"
const DECISION = "core/src/metadata/Upgrade.ts"
const NODE_FILE = "server/src/storage/directory/NodeFile.ts"
const RAFT_NODE = "server/src/metadata/RaftNode.ts"

export const UPGRADE_MUTATIONS: ReadonlyArray<Mutation> = [
  former(
    "a registration loses its former directories",
    REGISTRATION,
    "node.formerDirectories?.map(packFormerDirectory) ?? []",
    "[]"
  ),
  held("an upgrade ignores another node's hold", DECISION, 'state === "held" && !isRequested', "false"),
  held(
    "an upgrade ignores a node that is down",
    DECISION,
    "const members = membersOf(image, configuration)",
    "const members = image.liveBrokers().map(({ nodeId }) => nodeId)",
    [{ file: `packages/${DECISION}`, find: " && !fenced", replace: "" }]
  ),
  foundBy("an upgrade does not end if a node has gone back since the survey")(
    "an upgrade trusts an outdated survey",
    DECISION,
    "registeredAt <= surveyedAt",
    "true"
  ),
  foundBy("an upgrade does not end behind the registration of an older release")(
    "an upgrade ignores a registration in flight",
    "server/src/metadata/Forwarder.ts",
    "this.#registrations > 0",
    "false"
  ),
  foundBy("an upgrade that has ended keeps an older release from joining")(
    "an upgrade admits an older release afterward",
    "server/src/metadata/Forwarder.ts",
    "!this.#admitsRelease(command)",
    "false"
  ),
  foundBy("an upgrade that is ending keeps an older release from joining")(
    "an upgrade admits an older release during its commit",
    "server/src/metadata/Forwarder.ts",
    "this.#raises > 0",
    "false"
  ),
  remembered("an upgrade's hold ends with a restart", NODE_FILE, "stored.heldAt === stored.format", "false"),
  remembered("an upgrade's hold ends with a rebuild", NODE_FILE, "...next, heldAt,", "...next,"),
  replaced(
    "an upgrade gives an empty disk the newest format",
    NODE_FILE,
    "newNodeFile(identity, FORMAT_BASE)",
    "newNodeFile(identity, yield* newestFormat)"
  ),
  replaced(
    "an upgrade gives a rebuilt disk the newest format",
    NODE_FILE,
    "Math.max(old.format, FORMAT_BASE)",
    "yield* newestFormat"
  ),
  foundBy("an upgrade waits on a node that cannot mark its directory")(
    "an upgrade is stored before the directory is marked",
    RAFT_NODE,
    "this.#hasFormat(formatOfLog(write))",
    "this.#hasFormat(formatOfLog(write)) || true"
  ),
  foundBy("an upgrade's snapshot stops a node that went back too late")(
    "an upgrade in a snapshot goes unnoticed",
    "server/src/metadata/FormatOfLog.ts",
    "formatOfSnapshot(snapshot.payload)",
    "FORMAT_UNRAISED"
  ),
  foundBy("an upgrade is marked at startup if only the metadata has it")(
    "an upgrade in the recovered log goes unnoticed",
    RAFT_NODE,
    "formatOfLog(options.log.recovered)",
    "0"
  ),
  gated(
    "an upgrade allows new commands at once",
    "core/src/metadata/Formats.ts",
    "needed <= formatInUse(image)",
    "true"
  )
]
