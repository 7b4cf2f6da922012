/** Logins with PLAIN, SCRAM and delegation tokens. Each rejected login has exactly one thing wrong. */
import { NEVER_MS } from "@chronik-effect/core/security/Credentials.ts"
import { principalText } from "@chronik-effect/core/security/Principal.ts"
import { parseScramChallenge } from "@chronik-effect/core/security/ScramMessages.ts"
import { Effect } from "effect"
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from "vitest"
import type { Credentials } from "../../../src/network/Authenticator.ts"
import { type Client, LISTENER, type LoginNode, startLoginNode } from "./LoginNode.ts"

const WRONG = "wrong password, or unknown user"
const SHA_512 = { mechanism: "SCRAM-SHA-512" }
const clusterSecret = Buffer.from("the secret of this cluster")

const overHttp = ({ authenticator }: LoginNode, credentials: Credentials, listener = LISTENER): Promise<string> =>
  Effect.runPromise(
    Effect.match(authenticator.logIn(listener, credentials), {
      onSuccess: ({ principal }) => principalText(principal),
      onFailure: ({ reason }) => reason
    })
  )

const challengeOf = async (node: LoginNode, user: string) => {
  const client = node.connect()
  await client.handshake("SCRAM-SHA-256")
  const { salt, iterations } = parseScramChallenge((await client.token(`n,,n=${user},r=own`))!)!
  return { salt, iterations }
}

describe("on a node with static and stored users", () => {
  let node: LoginNode
  beforeAll(async () => {
    node = await startLoginNode({}, { clusterSecret })
    await node.setPassword("carol", "secret", 1)
    await node.setPassword("erin", "secret", 2)
    await node.setPassword("bob", "stored")
    await node.putToken()
  })
  afterAll(() => node[Symbol.asyncDispose]())

  it.each<[string, (client: Client) => Promise<string>, string]>([
    ["PLAIN, a static user", (c) => c.plain("alice"), "User:alice"],
    ["PLAIN, a stored user", (c) => c.plain("carol"), "User:carol"],
    ["PLAIN, a user stored only for SHA-512", (c) => c.plain("erin"), "User:erin"],
    ["PLAIN, a wrong static password", (c) => c.plain("alice", "wrong"), WRONG],
    ["PLAIN, a wrong stored password", (c) => c.plain("carol", "wrong"), WRONG],
    ["PLAIN, the stored password of a static user", (c) => c.plain("bob", "stored"), WRONG],
    ["PLAIN, an unknown user", (c) => c.plain("nobody"), WRONG],
    ["PLAIN, no user", (c) => c.plain(""), "no user name or no password"],
    ["PLAIN, no password", (c) => c.plain("alice", ""), "no user name or no password"],
    ["PLAIN, too few fields", (c) => c.once("PLAIN", "\0alice"), "no user name or no password"],
    ["PLAIN, a further field", (c) => c.plain("alice", "secret\0more"), "no user name or no password"],
    ["PLAIN, acting as itself", (c) => c.plain("alice", "secret", "alice"), "User:alice"],
    ["PLAIN, acting as another user", (c) => c.plain("alice", "secret", "bob"), 'tried to act as "bob"'],
    ["SCRAM, a static user", (c) => c.scram("alice"), "User:alice"],
    ["SCRAM, a static user with SHA-512", (c) => c.scram("alice", "secret", SHA_512), "User:alice"],
    ["SCRAM, a stored user", (c) => c.scram("carol"), "User:carol"],
    ["SCRAM, a stored user with SHA-512", (c) => c.scram("erin", "secret", SHA_512), "User:erin"],
    ["SCRAM, a user stored for the other hash", (c) => c.scram("erin"), WRONG],
    ["SCRAM, a wrong password", (c) => c.scram("carol", "wrong"), WRONG],
    ["SCRAM, the stored password of a static user", (c) => c.scram("bob", "stored"), WRONG],
    ["SCRAM, an unknown user", (c) => c.scram("nobody"), WRONG],
    ["SCRAM, acting as itself", (c) => c.scram("alice", "secret", { header: "n,a=alice," }), "User:alice"],
    ["SCRAM, acting as another user", (c) => c.scram("alice", "secret", { header: "n,a=bob," }), 'act as "bob"'],
    ["SCRAM, channel binding", (c) => c.scram("alice", "secret", { header: "p=x,," }), "not valid SCRAM"],
    ["SCRAM, a repeated nonce", (c) => c.scram("alice", "secret", { reply: (both) => `own${both}` }), "User:alice"],
    ["SCRAM, only its own nonce", (c) => c.scram("alice", "secret", { reply: () => "own" }), "does not match"],
    ["SCRAM, a longer nonce", (c) => c.scram("alice", "secret", { reply: (both) => `x${both}` }), "does not match"],
    ["SCRAM, no nonce", (c) => c.scram("alice", "secret", { reply: () => "" }), "does not match"],
    ["a delegation token", (c) => c.withToken(), "User:dave"],
    ["a delegation token of another key", (c) => c.withToken("id", "other"), WRONG],
    ["an unknown delegation token", (c) => c.withToken("other"), WRONG],
    ["a user's password as a token", (c) => c.scram("alice", "secret", { extensions: ",tokenauth=true" }), WRONG]
  ])("%s", async (title, logIn, outcome) => {
    const client = node.connect()
    expect(await logIn(client)).toContain(outcome)
    const isAccepted = outcome.startsWith("User:")
    expect(await client.request()).toEqual(isAccepted ? "served" : expect.stringContaining("before authenticating"))
    expect(client.closed).toBe(isAccepted ? undefined : null)
    expect(client.principal?.token).toBe(isAccepted ? title === "a delegation token" : undefined)
  })

  it("remembers a verified password, but accepts no other because of it", async () => {
    for (const password of ["wrong", "wrong", "secret", "wrong", "secret"])
      expect(await node.connect().plain("carol", password)).toContain(password === "wrong" ? WRONG : "User:carol")
  })

  it("tells a client the same about an unknown user as about a wrong password", async () => {
    for (const method of ["plain", "scram"] as const) {
      const [unknown, wrong] = [node.connect(), node.connect()]
      await unknown[method]("nobody")
      await wrong[method]("carol", "wrong")
      expect(unknown.last.errorMessage).toBe(wrong.last.errorMessage)
      expect(unknown.last.errorMessage).toContain("wrong")
    }
  })
})

it("challenges an unknown user with a lasting salt of its own, and the most common iteration count", async () => {
  await using node = await startLoginNode()
  const counts = [(await challengeOf(node, "x")).iterations]
  for (const [user, iterations] of Object.entries({ a: 4_098, b: 4_097, c: 4_098 })) {
    await node.setPassword(user, "secret", 1, iterations)
    counts.push((await challengeOf(node, "x")).iterations)
  }
  expect(counts).toEqual([8_192, 4_098, 4_097, 4_098])
  const [x, again, y, known] = await Promise.all([..."xxya"].map((user) => challengeOf(node, user)))
  expect([x!.salt === again!.salt, x!.salt === y!.salt, x!.salt.length]).toEqual([true, false, known!.salt.length])
})

it("the nodes of a cluster give an unknown user the same salt, which depends on their secret", async () => {
  const salts: Array<string> = []
  for (const secret of [clusterSecret, clusterSecret, Buffer.from("the secret of another cluster")]) {
    await using node = await startLoginNode({}, { clusterSecret: secret })
    salts.push((await challengeOf(node, "x")).salt)
  }
  expect(salts.map((salt) => salt === salts[0])).toEqual([true, true, false])
})

describe("a delegation token", () => {
  it.each([
    ["its expiry", 2_000, 9_000, 2_000],
    ["its maximum lifetime", 9_000, 3_000, 3_000]
  ])("ends at %s", async (_, expiresInMs, maxInMs, lifetimeMs) => {
    await using node = await startLoginNode()
    await node.putToken({ expiresMs: node.nowMs + expiresInMs, maxMs: node.nowMs + maxInMs })
    const client = node.connect()
    await client.withToken()
    expect(client.last.sessionLifetimeMs).toBe(lifetimeMs)
    node.nowMs += lifetimeMs
    expect(await client.request()).toContain("session has expired")
    expect(await node.connect().withToken()).toBe("User:dave")
    node.nowMs++
    expect(await node.connect().withToken()).toContain(WRONG)
  })

  it("gives a session without an end if it never expires", async () => {
    await using node = await startLoginNode()
    await node.putToken({ expiresMs: NEVER_MS, maxMs: NEVER_MS })
    const client = node.connect()
    expect([await client.withToken(), client.last.sessionLifetimeMs]).toEqual(["User:dave", 0])
  })

  it.each([
    ["on a node without a key", "", "User:dave"],
    ["if a node owns it", "key", "Node:1"]
  ])("is rejected %s", async (_, key, owner) => {
    await using node = await startLoginNode({ "delegation.token.secret.key": key })
    await node.putToken({ owner })
    expect(await node.connect().withToken("id", key)).toContain(WRONG)
  })
})

describe("each listener has its own users", () => {
  const settings = {
    listeners: "A://127.0.0.1:1,B://127.0.0.1:2,C://127.0.0.1:3",
    "listener.security.protocol.map": "A:SASL_PLAINTEXT,B:SASL_PLAINTEXT,C:SASL_PLAINTEXT",
    "listener.name.b.plain.sasl.jaas.config": 'user_own="secret"',
    "listener.name.c.sasl.enabled.mechanisms": "SCRAM-SHA-256,SCRAM-SHA-512",
    "listener.name.c.scram-sha-512.sasl.jaas.config": 'user_long="secret"',
    "listener.name.c.connection.failed.authentication.delay.ms": "7"
  }
  let node: LoginNode
  beforeEach(async () => {
    node = await startLoginNode(settings)
    await node.setPassword("carol", "secret")
  })
  afterEach(() => node[Symbol.asyncDispose]())

  it.each([
    ["A", "plain", "own", WRONG],
    ["B", "plain", "own", "User:own"],
    ["B", "plain", "alice", WRONG],
    ["B", "plain", "carol", WRONG],
    ["B", "scram", "own", "User:own"],
    ["B", "scram", "carol", "User:carol"],
    ["C", "plain", "alice", "requested the mechanism PLAIN"],
    ["C", "scram", "alice", "User:alice"],
    ["C", "scram", "long", WRONG]
  ] as const)("%s with %s for %s: %s", async (listener, method, user, outcome) => {
    expect(await node.connect(listener)[method](user)).toContain(outcome)
  })

  it("and SCRAM's list does not keep out the stored users", async () => {
    await node.setPassword("erin", "secret", 2)
    for (const user of ["long", "erin"])
      expect(await node.connect("C").scram(user, "secret", SHA_512)).toBe(`User:${user}`)
  })

  it("and a listed user still needs the password", async () => {
    expect(await node.connect("B").plain("own", "wrong")).toContain(WRONG)
  })

  it("also over HTTP, where any of its mechanisms may know the user", async () => {
    const users = ["alice", "long", "carol", "own"].map((user) => overHttp(node, { user, password: "secret" }, "C"))
    expect(await Promise.all(users)).toEqual(["User:alice", "User:long", "User:carol", expect.stringContaining(WRONG)])
    expect(await overHttp(node, { token: "a.b.c" }, "C")).toContain("do not accept Bearer tokens")
  })

  it("and its own delay for a rejection", async () => {
    node.delays.length = 0
    await node.connect("C").scram("alice")
    await overHttp(node, { user: "alice", password: "secret" }, "C")
    expect(node.delays).toEqual([])
    await node.connect("C").scram("alice", "wrong")
    await overHttp(node, { user: "alice", password: "wrong" }, "C")
    await node.connect("A").plain("alice", "wrong")
    expect(node.delays).toEqual([7, 7, 100])
  })
})
