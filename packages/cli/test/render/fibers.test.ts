import type { FiberView } from "@chronik-effect/admin/api/AdminApi.ts"
import { expect, it } from "vitest"
import { renderFibers } from "../../src/render/fibers.ts"

/** A fiber as a node of the previous release reports it. */
const fiber = (id: number, name: string, part: string): FiberView => ({
  ...{ id, name, part, parent: null, status: "waiting", waitsFor: "a write that did not fit" },
  ...{ activity: "busy", sinceMs: 59_000, mailbox: null, restarts: 0, lastFailure: null }
})

it("draws the tree, hides the wait of an idle fiber, and marks a stuck one", () => {
  const mailbox = { mailbox: 2, mailboxCapacity: 8, oldestMessageMs: 2_500, busyMs: 12 }
  const fibers: ReadonlyArray<FiberView> = [
    { ...fiber(3, "partition t-0", "partitions"), ...mailbox, activity: "stuck", waitsFor: "the disk is full" },
    { ...fiber(2, "child", "log"), activity: "idle", parent: "flusher", parentId: 1 },
    { ...fiber(1, "flusher", "log"), activity: "idle" }
  ]
  expect(renderFibers({ parts: [], fibers, leftOut: 7, leftOutIdle: 7 })).toEqual([
    "FIBER            STATE    SINCE  MAILBOX  OLDEST     BUSY  RESTARTS  WAITING FOR",
    "partitions",
    "  partition t-0  STUCK  59.00 s      2/8  2.50 s  12.0 ms         0  the disk is full",
    "log",
    "  flusher        idle                                             0",
    "    child        idle                                             0",
    "and 7 more (all idle); use --search or --limit to see them"
  ])
})

it("shows the wait of a busy fiber, and counts those that it leaves out", () => {
  expect(renderFibers({ parts: [], fibers: [fiber(1, "flusher", "log")], leftOut: 2 }).join("\n")).toMatch(
    /flusher +busy +59\.00 s +0 +a write that did not fit\nand 2 more;/
  )
})
