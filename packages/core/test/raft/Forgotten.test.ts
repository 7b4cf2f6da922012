import { expect, test } from "vitest"
import { utf8Bytes } from "../../src/base/Bytes.ts"
import { type Entry, EntryKind } from "../../src/raft/Entry.ts"
import type { Append, Message } from "../../src/raft/Message.ts"
import { RaftGroup, voters } from "./RaftGroup.ts"

const LEADER = { node: 2, directoryId: "a" }
const OTHER = { node: 3, directoryId: "a" }

const entry = (index: number, term: number, text = ""): Entry => ({
  index,
  term,
  kind: EntryKind.Command,
  payload: utf8Bytes(text)
})

/** Node 1, with entries 1 and 2 of term 1. */
const follower = () => {
  const world = new RaftGroup({}, 1, () => {})
  const node = world.node(world.add(1, voters([1, 2, 3])).id)
  const append = (fields: Partial<Append>): Append => {
    const empty = { previousIndex: 0, previousTerm: 0, entries: [], commit: 0, round: 1 }
    return { _tag: "Append", from: LEADER, to: node.member, term: 1, ...empty, ...fields }
  }
  /** Returns the last message to the sender. */
  const ask = (message: Message): Message | undefined => {
    world.deliver(message)
    world.persist(node)
    return world.link(1, message.from.node).splice(0).at(-1)
  }
  ask(append({ entries: [entry(1, 1, "a"), entry(2, 1, "b")] }))
  return { world, node, raft: node.raft!, append, ask }
}

test("a log that lost acknowledged entries votes as if it had them, and does not campaign until it has them again", () => {
  const { world, node, raft, append, ask } = follower()
  const acknowledged = { index: 3, term: 1 }
  expect(ask(append({ previousIndex: 3, previousTerm: 1, acknowledged }))).toMatchObject({ forgot: true })
  ask({ _tag: "TimeoutNow", from: LEADER, to: node.member, term: 1 })
  world.tick(node, 10_000)
  expect(raft.role).toBe("follower")
  const preVote = { _tag: "PreVote", from: OTHER, to: node.member, term: 2, lastTerm: 1 } as const
  expect(ask({ ...preVote, lastIndex: 2 })).toMatchObject({ granted: false })
  expect(ask({ ...preVote, lastIndex: 3 })).toMatchObject({ granted: true })
  ask(append({ previousIndex: 2, previousTerm: 1, entries: [entry(3, 1)], acknowledged }))
  world.tick(node, 10_000)
  expect(raft.role).toBe("preCandidate")
})

test("an entry that a later leader truncated is not considered lost when an old message names it", () => {
  const { raft, append, ask } = follower()
  ask(append({ from: OTHER, term: 2, previousIndex: 1, previousTerm: 1, entries: [entry(2, 2)] }))
  ask(append({ previousIndex: 2, previousTerm: 1, acknowledged: { index: 2, term: 1 } }))
  expect(raft.forgotten).toBeUndefined()
})

test("an entry of the same term with other content is a contradiction, and is replaced", () => {
  const { world, node, append, ask } = follower()
  world.crash(node)
  world.start(node)
  const message = append({ from: OTHER, entries: [entry(1, 1, "a"), entry(2, 1, "c")] })
  expect(node.raft!.contradictedAt(message)).toBe(2)
  ask(message)
  expect(node.raft!.entryAt(2)).toEqual(entry(2, 1, "c"))
  expect(node.raft!.contradictedAt(message)).toBeUndefined()
})
