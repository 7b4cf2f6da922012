/** Mutations of flow control. */
import type { Mutation } from "../Mutation.ts"
import { defineMutation } from "./define.ts"

const PROGRESS = "core/src/replication/FollowerProgress.ts"
const WINDOW = "core/src/node/SendWindow.ts"

const mutation = (name: string, rule: number, file: string, find: string, replace: string): Mutation =>
  defineMutation(`flow: ${name}`, `rule ${rule}`, file, find, replace, {
    seedsMax: 25,
    sets: ["catchesUp=true", "aged=true"]
  })

export const THIN_LINK_MUTATIONS: ReadonlyArray<Mutation> = [
  mutation(
    "a timeout resends what is still on its way",
    43,
    PROGRESS,
    "retry(): void {\n    this.probeSent()",
    "retry(): void {\n    this.probeAgain()"
  ),
  mutation("the window ignores the rate", 44, WINDOW, "Math.max(bytes, WINDOW_BYTES_MIN)", "Infinity"),
  mutation("the window never grows", 44, WINDOW, "Math.min(target, this.#size + bytes)", "0"),
  mutation("catch-up counts as new records", 44, PROGRESS, '? "recent" : "old"', '? "new" : "new"'),
  mutation("a committed burst counts as new records", 44, PROGRESS, '? "recent" : "old"', '? "new" : "old"'),
  mutation(
    "a commit waits in line with catch-up",
    44,
    "core/src/replication/Replica.ts",
    '? "new" : "blocking"',
    '? "recent" : "old"'
  ),
  mutation("only a ping gets a pong", 45, "server/src/peer/InboundPeer.ts", ">= PONG_MICROS", ">= Infinity")
]
