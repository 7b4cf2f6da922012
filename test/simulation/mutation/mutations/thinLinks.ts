/** Mutations of flow control. */
import type { Mutation } from "../Mutation.ts"
import { mutationsOf } from "./define.ts"

const PROGRESS = "core/src/replication/FollowerProgress.ts"
const WINDOW = "core/src/node/SendWindow.ts"
const OVERTAKES = "new records overtake a catch-up"
const ofWindow = mutationsOf("rule 44")

export const THIN_LINK_MUTATIONS: ReadonlyArray<Mutation> = [
  mutationsOf("rule 43")(
    "flow: a timeout resends what is still on its way",
    PROGRESS,
    "retry(): void {\n    this.probeSent()",
    "retry(): void {\n    this.probeAgain()",
    "records that are only late are not sent again"
  ),
  ofWindow("flow: the window ignores the rate", WINDOW, "Math.max(bytes, WINDOW_BYTES_MIN)", "Infinity", OVERTAKES),
  ofWindow("flow: catch-up counts as new records", PROGRESS, '? "new" : "old"', '? "new" : "new"', OVERTAKES),
  ofWindow("flow: new records wait in line with catch-up", PROGRESS, '? "new" : "old"', '? "old" : "old"', OVERTAKES),
  mutationsOf("rule 45")(
    "flow: only a ping gets a pong",
    "server/src/peer/InboundPeer.ts",
    ">= PONG_MICROS",
    ">= Infinity",
    "a batch may take longer than a ping may"
  )
]
