/** A follower catches up with the metadata log through a link with a limited rate. */
import { describe, expect, test } from "vitest"
import type { Message } from "../../src/raft/Message.ts"
import { RaftGroup, voters } from "./RaftGroup.ts"

const TIMING = { electionTimeoutMs: 500, heartbeatMs: 100, silenceMs: 1_000, silenceMsMax: 9_000 }
const STEP_MS = 10
const ENTRIES = 400
const ENTRY_BYTES = 20_000
const BYTES = ENTRIES * ENTRY_BYTES

const bytesOf = (message: Message): number => {
  if (message._tag === "SnapshotChunk") return message.bytes.length
  return message._tag === "Append" ? message.entries.length * ENTRY_BYTES : 0
}

/** Node 3 has missed all entries. After half a second, it stalls for `stallMs`, or its link loses what is in flight. */
const catchUp = (form: string, bytesPerMs: number, { stallMs = 0, loses = false } = {}) => {
  const world = new RaftGroup({ ...TIMING, ...(form === "a snapshot" ? { cacheBytesMax: 0 } : {}) }, 1, () => {})
  const nodes = [1, 2, 3].map((id) => world.add(id, voters([1, 2, 3])))
  const [leader, three, link] = [world.node(1), world.node(3), world.link(1, 3)]
  const step = (held?: ReadonlyArray<Message>, isStalled = false): void => {
    for (const node of nodes) {
      if (isStalled && node === three) node.nowMs += STEP_MS
      else world.tick(node, STEP_MS)
      world.persist(node)
    }
    for (const one of world.links.values()) if (one !== held) for (const sent of one.splice(0)) world.deliver(sent)
  }
  leader.raft!.campaign(0)
  while (three.appliedIndex === 0) step()
  world.crash(three)
  for (let i = 0; i < ENTRIES; i++) world.propose(leader, i, "x".repeat(ENTRY_BYTES))
  while (leader.nowMs < 5_000) step()
  if (form === "a snapshot") world.saveSnapshot(leader)
  world.start(three)

  let [sentBytes, credit, queueMsMax] = [0, 0, 0]
  world.onMessage = (message) => {
    sentBytes += bytesOf(message)
  }
  const limitMs = BYTES / bytesPerMs / 0.8 + stallMs + 1_000
  for (let ms = 0; ms < limitMs && three.state.length < ENTRIES; ms += STEP_MS) {
    const isStalled = ms >= 500 && ms < 500 + stallMs
    step(link, isStalled)
    queueMsMax = Math.max(queueMsMax, link.reduce((sum, one) => sum + bytesOf(one), 0) / bytesPerMs)
    if (ms === 500 && loses) link.length = 0
    if (isStalled) continue
    credit = link.length === 0 ? 0 : credit + STEP_MS * bytesPerMs
    while (link.length > 0 && bytesOf(link[0]!) <= credit) {
      credit -= bytesOf(link[0]!)
      world.deliver(link.shift()!)
    }
  }
  expect(sentBytes / BYTES).toBeLessThan(1.1)
  expect(three.state.length).toBe(ENTRIES)
  return { queueMsMax, campaigns: world.seen.get("preCandidate") }
}

describe.each(["a snapshot", "entries"])("a catch-up with %s", (form) => {
  test.each([125, 400, 2_000])("sends everything once at %i kB/s, and the follower keeps its leader", (bytesPerMs) => {
    expect(catchUp(form, bytesPerMs).campaigns).toBe(1)
  })

  test("does not hold up the controller's messages, which share the connection", () => {
    expect(catchUp(form, 2_000).queueMsMax).toBeLessThan(300)
  })

  test.each([{ stallMs: 700 }, { stallMs: 3_000 }, { loses: true }])("continues after %o", (fault) => {
    expect(catchUp(form, 2_000, fault).queueMsMax).toBeLessThan(600)
  })
})
