/** The credentials that the registry reads from an `Authorization` header. */
import { userPrincipal } from "@chronik-effect/core/security/Principal.ts"
import type { Authenticator } from "@chronik-effect/server/network/Authenticator.ts"
import { authenticate } from "@chronik-effect/server/registry/Access.ts"
import { Effect } from "effect"
import { expect, it } from "vitest"

const echo: Authenticator = {
  logIn: (_, credentials) =>
    Effect.succeed({ principal: userPrincipal(Object.values(credentials).join(" with ")), isValid: () => true }),
  accept: (_, next) => next
}
const logIn = (authenticator: Authenticator | undefined, header: string | undefined) =>
  authenticate(authenticator, "CLIENTS", header, () => Effect.void)

it.each([
  [`basic  ${btoa("alice:a:b")}  `, "alice with a:b"],
  [`sasl-plain ${btoa("\0team:ci\0a:b")}`, "team:ci with a:b"],
  ["BEARER a.b", "a.b"]
])("accepts %s", (header, name) => {
  expect(Effect.runSync(logIn(echo, header)).name).toBe(name)
})

it.each(["root\0alice\0secret", "\0alice\0secret\0x", "\0\0secret", "alice:secret"])(
  "rejects the PLAIN message %j",
  (text) => {
    expect(Effect.runSync(Effect.flip(logIn(echo, `SASL-PLAIN ${btoa(text)}`))).message).toContain(
      "Send Basic credentials"
    )
  }
)

// NUL separates the fields of SASL PLAIN.
const malformed = ["alice", "alice:", ":secret", "root\0alice:secret", "alice:secret\0x"]

it.each([undefined, "Bearer", "Bearer a b", "NotBearer a", ...malformed.map((text) => `Basic ${btoa(text)}`)])(
  "rejects %s",
  (header) => {
    expect(Effect.runSync(Effect.flip(logIn(echo, header))).message).toContain("Send Basic credentials")
  }
)

it("rejects every client on a node without an authenticator", () => {
  expect(Effect.runSync(Effect.flip(logIn(undefined, "Bearer a"))).message).toContain("requires a user of the broker")
})

it("tells the client of a wrong password, and only the log of the reason", () => {
  const warnings: Array<string> = []
  const rejecting: Authenticator = { ...echo, logIn: () => Effect.fail({ message: "failed", reason: "no such user" }) }
  const login = authenticate(rejecting, "CLIENTS", "Bearer a", (reason) => Effect.sync(() => warnings.push(reason)))
  expect(Effect.runSync(Effect.flip(login))).toMatchObject({ code: 401, message: "failed" })
  expect(warnings).toEqual(["no such user"])
})
