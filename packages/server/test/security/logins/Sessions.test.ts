/** What a connection may send before, during and after its login, and what ends its session. */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { SaslHandshakeApi } from "@chronik-effect/core/protocol/messages/17_SaslHandshake.ts"
import { ApiVersionsApi } from "@chronik-effect/core/protocol/messages/18_ApiVersions.ts"
import { SaslAuthenticateApi } from "@chronik-effect/core/protocol/messages/36_SaslAuthenticate.ts"
import { Context } from "effect"
import { describe, expect, it } from "vitest"
import { MetadataStore } from "../../../src/metadata/MetadataStore.ts"
import { type Client, type LoginNode, startLoginNode } from "./LoginNode.ts"

const REAUTH = "connections.max.reauth.ms"
const NOTHING = Buffer.alloc(0)

describe("before a login", () => {
  it.each<[string, boolean, (client: Client) => Promise<unknown>, unknown]>([
    ["ApiVersions", false, (c) => c.send(ApiVersionsApi, 0, {}), "served"],
    ["ApiVersions", true, (c) => c.send(ApiVersionsApi, 0, {}), { errorCode: ErrorCode.ILLEGAL_SASL_STATE }],
    ["a newer ApiVersions", true, (c) => c.sendBytes(ApiVersionsApi.key, 99, NOTHING), "before authenticating"],
    ["Metadata", false, (c) => c.request(), "before authenticating"],
    ["Metadata", true, (c) => c.request(), "before authenticating"],
    ["a token", false, (c) => c.send(SaslAuthenticateApi, 1, {}), "before selecting a mechanism"],
    ["a newer token", true, (c) => c.sendBytes(SaslAuthenticateApi.key, 99, NOTHING), "version is not supported"],
    ["a newer handshake", false, (c) => c.sendBytes(SaslHandshakeApi.key, 99, NOTHING), "version is not supported"],
    ["a truncated handshake", false, (c) => c.sendBytes(SaslHandshakeApi.key, 1, NOTHING), "cannot be parsed"],
    ["an unknown mechanism", false, (c) => c.handshake("GSSAPI"), "UNSUPPORTED_SASL_MECHANISM"]
  ])("%s (after a handshake: %s)", async (_, shakesHands, send, outcome) => {
    await using node = await startLoginNode()
    const client = node.connect()
    if (shakesHands) await client.handshake("PLAIN")
    const expected = typeof outcome === "string" ? expect.stringContaining(outcome) : expect.objectContaining(outcome)
    expect(await send(client)).toEqual(expected)
    expect(client.principal).toBeUndefined()
  })

  it("SCRAM's challenge opens nothing, and a connection is held while its token is checked", async () => {
    await using node = await startLoginNode()
    const client = node.connect()
    await client.handshake("SCRAM-SHA-256")
    const challenge = client.token("n,,n=alice,r=own")
    expect(client.isHeld).toBe(true)
    await challenge
    expect([client.isHeld, await client.request()]).toEqual([false, expect.stringContaining("before authenticating")])
  })

  it.each([
    ["secret", Buffer.alloc(4), false],
    ["wrong", "authentication failed", true]
  ])("the oldest handshake is followed by a token without a header (%s)", async (password, response, staysBare) => {
    await using node = await startLoginNode()
    const client = node.connect()
    await client.handshake("PLAIN", 1)
    expect(client.connection.bareTokens).toBe(false)
    await client.handshake("PLAIN", 0)
    expect(client.connection.bareTokens).toBe(true)
    expect(await client.sendBytes(SaslAuthenticateApi.key, -1, Buffer.from(`\0alice\0${password}`))).toEqual(response)
    expect(client.connection.bareTokens).toBe(staysBare)
  })
})

it("a token without a header gets a response without a header", async () => {
  await using node = await startLoginNode()
  const client = node.connect()
  await client.handshake("SCRAM-SHA-256", 0)
  const frame = Buffer.from(await client.sendBytes(SaslAuthenticateApi.key, -1, Buffer.from("n,,n=alice,r=own")))
  expect([frame.readInt32BE(), frame.toString("latin1", 4, 9)]).toEqual([frame.length - 4, "r=own"])
})

it("a client's text reaches the log short, and without control characters", async () => {
  await using node = await startLoginNode()
  expect(await node.connect().plain(`a\n${"b".repeat(400)}`)).toMatch(/"a\?b{200,300}\.$/)
})

describe("a session", () => {
  it.each([
    ["the node's limit", { [REAUTH]: "2000" }, 2_000],
    ["its token", { [REAUTH]: "20000" }, 9_000],
    ["its token, without a limit", {}, 9_000],
    ["its listener's limit", { [REAUTH]: "2000", [`listener.name.sasl_plaintext.${REAUTH}`]: "3000" }, 3_000],
    ["its mechanism's limit", { [`listener.name.sasl_plaintext.scram-sha-256.${REAUTH}`]: "4000" }, 4_000],
    [
      "its token, if only another mechanism has a limit",
      { [`listener.name.sasl_plaintext.plain.${REAUTH}`]: "1" },
      9_000
    ]
  ])("ends with %s", async (_, settings, lifetimeMs) => {
    await using node = await startLoginNode(settings)
    await node.putToken()
    const client = node.connect()
    await client.withToken()
    expect(client.last.sessionLifetimeMs).toBe(lifetimeMs)
    node.nowMs += lifetimeMs - 1
    expect(await client.request()).toBe("served")
    node.nowMs++
    expect(await client.request()).toContain("session has expired")
  })

  it("without an end cannot log in again", async () => {
    await using node = await startLoginNode()
    const client = node.connect()
    await client.plain("alice")
    node.nowMs += 1e12
    const results = [await client.handshake("PLAIN"), await client.send(SaslAuthenticateApi, 1, {})]
    expect([client.last.sessionLifetimeMs, ...results, await client.request()]).toEqual([
      0,
      "served",
      "served",
      "served"
    ])
  })

  it.each<[string, (client: Client) => Promise<string>, string]>([
    ["another user", (c) => c.scram("bob"), "as another user"],
    ["another type of principal", (c) => c.withToken(), "as another user"],
    ["another mechanism", (c) => c.plain("alice"), "different mechanism"],
    ["a wrong password", (c) => c.scram("alice", "wrong"), "wrong password"]
  ])("is not prolonged with %s", async (_, logIn, reason) => {
    await using node = await startLoginNode({ [REAUTH]: "2000" })
    await node.putToken({ owner: "Group:alice" })
    const client = node.connect()
    await client.scram("alice")
    node.nowMs += 1_000
    expect(await logIn(client)).toContain(reason)
    expect(client).toMatchObject({
      principal: { type: "User", name: "alice" },
      closed: null,
      last: { sessionLifetimeMs: 0 }
    })
    node.nowMs += 1_000
    expect(await client.request()).toContain("session has expired")
  })

  it("is prolonged by a complete login, and not by its start", async () => {
    await using node = await startLoginNode({ [REAUTH]: "2000" })
    const client = node.connect()
    await client.scram("alice")
    node.nowMs += 2_000
    await client.handshake("SCRAM-SHA-256")
    expect(await client.request()).toContain("session has expired")
    expect([await client.scram("alice"), await client.request()]).toEqual(["User:alice", "served"])
  })
})

describe("a change of credentials", () => {
  const restore = (node: LoginNode) => {
    const stored = Context.get(node.services, MetadataStore).image().scramCredentials("carol", 1)!
    const credential = { ...stored, storedKey: Uint8Array.from(stored.storedKey) }
    return node.commit({ _tag: "AlterScramCredentials", user: "carol", changes: [{ mechanism: 1, credential }] })
  }
  const removeToken = (node: LoginNode) => node.commit({ _tag: "RemoveDelegationTokens", tokenIds: ["id"] })

  it.each<[string, (node: LoginNode) => Promise<unknown>, ReadonlyArray<string>]>([
    ["a new password", (node) => node.setPassword("carol", "new"), ["plain", "scram"]],
    ["a removed user", (node) => node.setPassword("carol", null), ["plain", "scram"]],
    ["the same credential again", restore, []],
    ["a credential for the other hash", (node) => node.setPassword("carol", "new", 2), []],
    ["another user's password", (node) => node.setPassword("alice", "new"), []],
    ["a removed token", removeToken, ["token"]],
    ["an expired token", (node) => node.putToken({ expiresMs: node.nowMs - 1 }), ["token"]],
    ["a renewed token", (node) => node.putToken({ expiresMs: node.nowMs + 1 }), []]
  ])("%s closes only its own sessions", async (_, change, expected) => {
    await using node = await startLoginNode()
    await node.setPassword("carol", "secret")
    await node.putToken()
    const [pending, gone, plain, scram, token, fixed] = Array.from({ length: 6 }, () => node.connect())
    await Promise.all([
      gone!.plain("carol"),
      plain!.plain("carol"),
      scram!.scram("carol"),
      token!.withToken(),
      fixed!.scram("alice")
    ])
    gone!.connection.onClosed!()
    await change(node)
    const closed = Object.entries({ pending, gone, plain, scram, token, fixed }).filter(([, client]) => client!.closed)
    expect(closed.map(([name]) => name)).toEqual(expected)
  })

  it("between the challenge and the proof fails the login", async () => {
    await using node = await startLoginNode()
    await node.setPassword("carol", "secret")
    const reply = (nonce: string) => node.setPassword("carol", "new").then(() => nonce)
    const client = node.connect()
    expect(await client.scram("carol", "secret", { reply })).toContain("got a new password during authentication")
    expect(await client.request()).toContain("before authenticating")
  })

  it("ends a password that was verified before", async () => {
    await using node = await startLoginNode()
    await node.setPassword("carol", "secret")
    await node.connect().plain("carol")
    await node.setPassword("carol", "new")
    expect(await node.connect().plain("carol")).toContain("wrong password")
  })
})
