import { pack, unpack } from "@chronik-effect/core/metadata/Row.ts"
import { encodeHandshake, type HandshakeMessage } from "@chronik-effect/core/peer/Handshake.ts"
import { expect, it } from "vitest"
import { type Credentials, HandshakeAcceptor, HandshakeInitiator } from "../../src/peer/PeerAuthentication.ts"

interface Side {
  readonly secret?: string
  readonly previous?: string
  /** It reads only the fields of `Welcome` that older releases know. */
  readonly isOld?: boolean
}

const bytesOf = (text: string | undefined) => (text === undefined ? undefined : new TextEncoder().encode(text))
const credentials = (node: number, { secret, previous }: Side): Credentials => ({
  identity: () => ({ node, directoryId: `d${node}`, clusterId: null, holdsMetadata: false }),
  secret: bytesOf(secret),
  previousSecret: previous === "none" ? previous : bytesOf(previous)
})
const OLD_WELCOME_FIELDS = 10

const connects = (from: Side, to: Side): boolean => {
  const [caller, called] = [new HandshakeInitiator(credentials(1, from), 2), new HandshakeAcceptor(credentials(2, to))]
  const deliver = (message: HandshakeMessage) => {
    const fields = unpack(encodeHandshake(message)) as Array<unknown>
    return pack(from.isOld === true ? fields.slice(0, OLD_WELCOME_FIELDS) : fields)
  }
  const welcome = called.receive(encodeHandshake(caller.hello("calls")))
  if (welcome._tag !== "Answer") return false
  const proof = caller.receive(deliver(welcome.message))
  return proof._tag === "Answer" && called.receive(encodeHandshake(proof.message))._tag === "Done"
}
const bothWays = (one: Side, other: Side) => [connects(one, other), connects(other, one)]

it.each([
  ["none", {}],
  ["old", { secret: "old" }]
])("changes the secret from %s one node at a time", (previous, before) => {
  const [during, after] = [{ secret: "new", previous }, { secret: "new" }]
  expect(bothWays({ ...before, isOld: true }, during)).toEqual([true, true])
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
