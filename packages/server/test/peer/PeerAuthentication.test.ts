import { encodeHandshake, type HandshakeMessage } from "@chronik-effect/core/peer/Handshake.ts"
import { describe, expect, it } from "vitest"
import {
  type Credentials,
  HandshakeAcceptor,
  HandshakeInitiator,
  type Step
} from "../../src/peer/PeerAuthentication.ts"

interface Side {
  readonly secret?: string
  readonly previous?: string
}

const bytesOf = (text: string | undefined) => (text === undefined ? undefined : new TextEncoder().encode(text))
const credentials = (node: number, { secret, previous }: Side): Credentials => ({
  identity: () => ({ node, directoryId: `d${node}`, clusterId: null, holdsMetadata: false }),
  secret: bytesOf(secret),
  previousSecret: previous === "none" ? previous : bytesOf(previous)
})

const connects = (from: Side, to: Side): boolean => {
  const [caller, called] = [new HandshakeInitiator(credentials(1, from), 2), new HandshakeAcceptor(credentials(2, to))]
  const welcome = called.receive(encodeHandshake(caller.hello("calls")))
  if (welcome._tag !== "Answer") return false
  const proof = caller.receive(encodeHandshake(welcome.message))
  return proof._tag === "Answer" && called.receive(encodeHandshake(proof.message))._tag === "Done"
}
const bothWays = (one: Side, other: Side) => [connects(one, other), connects(other, one)]

it.each([
  ["none", {}],
  ["old", { secret: "old" }]
])("changes the secret from %s one node at a time", (previous, before) => {
  const [during, after] = [{ secret: "new", previous }, { secret: "new" }]
  expect(bothWays(before, during)).toEqual([true, true])
  expect(bothWays(during, during)).toEqual([true, true])
  expect(bothWays(during, after)).toEqual([true, true])
  expect(bothWays(before, after)).toEqual([false, false])
})

it("accepts no third secret, and no peer without one, while it changes between two", () => {
  const during = { secret: "new", previous: "old" }
  expect([...bothWays({ secret: "third" }, during), ...bothWays({}, during)]).toEqual([false, false, false, false])
  const called = new HandshakeAcceptor(credentials(2, during))
  called.receive(encodeHandshake(new HandshakeInitiator(credentials(1, {}), 2).hello("calls")))
  expect(called.receive(encodeHandshake({ _tag: "Proof", proof: new Uint8Array(0) }))._tag).toBe("Refused")
})

it.each([1, 2])("says so if only node %i has a secret", (owner) => {
  const sideOf = (node: number) => credentials(node, node === owner ? { secret: "s" } : {})
  const [caller, called] = [new HandshakeInitiator(sideOf(1), 2), new HandshakeAcceptor(sideOf(2))]
  const welcome = called.receive(encodeHandshake(caller.hello("calls")))
  const steps = [
    caller.receive(encodeHandshake(Reflect.get(welcome, "message"))),
    called.receive(encodeHandshake({ _tag: "Proof", proof: new Uint8Array(owner === 1 ? 32 : 0) }))
  ]
  expect(steps).toMatchObject(Array(2).fill({ sentence: expect.stringContaining(`Only node ${owner} has`) }))
})

describe("with the same secret", () => {
  /** Delivers the first messages of a handshake, and returns the next. Node 1 calls, and each side can learn its cluster. */
  const after = (count: number, { to = 2, clusters = {} as Record<number, string> } = {}) => {
    const side = (node: number): Credentials => {
      const own = credentials(node, { secret: "s" })
      return { ...own, identity: () => ({ ...own.identity(), clusterId: clusters[node] ?? null }) }
    }
    const [caller, called] = [new HandshakeInitiator(side(1), to), new HandshakeAcceptor(side(2))]
    const sent = [caller.hello("calls")]
    for (let at = 0; at < count; at++) {
      const step = (at % 2 === 0 ? called : caller).receive(encodeHandshake(sent[at]!))
      sent.push(step._tag === "Answer" ? step.message : step.answer!)
    }
    return { caller, called, sent, next: sent.at(-1)! }
  }
  const outcome = (side: { receive(bytes: Uint8Array): Step }, message: HandshakeMessage): string => {
    const step = side.receive(encodeHandshake(message))
    return step._tag === "Refused" ? step.sentence : step._tag
  }
  const STEPS = ["Hello", "Welcome", "Proof", "Accepted"]

  it.each([0, 1, 2, 3])("accepts only the message that is due after %i others", (count) => {
    for (const [at, message] of after(3).sent.entries()) {
      const { caller, called, next } = after(count)
      const result = outcome(count % 2 === 0 ? called : caller, at === count ? next : message)
      expect(result, STEPS[at]).toMatch(at !== count ? /unexpected message/ : count < 2 ? /^Answer$/ : /^Done$/)
    }
  })

  it("accepts no proof from another handshake, and not its own", () => {
    expect(outcome(after(1).caller, after(1).next)).toMatch(/secrets of node 1 and node 2 differ/)
    expect(outcome(after(2).called, after(2).next)).toMatch(/secrets of node 2 and node 1 differ/)
    const { called, next } = after(1)
    expect(outcome(called, { _tag: "Proof", proof: Reflect.get(next, "proof") })).toMatch(/differ/)
  })

  it("rejects a call that was meant for another node, and tells the caller why", () => {
    const { caller, next } = after(1, { to: 3 })
    expect(outcome(caller, next)).toMatch(/tried to reach node 3/)
  })

  it("ends if the caller rejects the response", () => {
    const { caller, called, next } = after(1)
    const fromItself = { ...next, claims: { ...Reflect.get(next, "claims"), node: 1 } }
    const sentence = outcome(caller, fromItself)
    expect(sentence).toContain("Two nodes have the id 1")
    expect(called.receive(encodeHandshake({ _tag: "Refused", sentence }))).toEqual({ _tag: "Refused", sentence })
  })

  it("rejects another cluster at once", () => {
    expect(after(1, { clusters: { 1: "theirs", 2: "ours" } }).next).toMatchObject({
      sentence: expect.stringContaining("theirs")
    })
  })

  it.each([1, 2])("rejects another cluster if node %i learns its own during the handshake", (node) => {
    const clusters = { [3 - node]: "theirs" }
    const { caller, called, next } = after(4 - node, { clusters })
    clusters[node] = "ours"
    expect(outcome(node === 1 ? caller : called, next)).toContain("theirs")
  })
})
