import {
  anonymous,
  nodePrincipal,
  parsePrincipal,
  principalText,
  samePrincipal,
  userPrincipal
} from "@chronik-effect/core/security/Principal.ts"
import { Result } from "effect"
import { expect, it } from "vitest"
import { failureOf } from "../../../../test/support/Reasons.ts"

it("a principal is read as it is written, colons in its name included", () => {
  for (const text of ["User:alice", "User:CN=a,O=b:c", "Group:x", "User:*"]) {
    const read = parsePrincipal(text)
    expect(Result.isSuccess(read) && principalText(read.success)).toBe(text)
  }
  expect(principalText(anonymous)).toBe("User:ANONYMOUS")
})

it("an incomplete principal is rejected with a message", () => {
  for (const text of ["", "alice", ":alice", "User:"])
    expect(failureOf(parsePrincipal(text))).toContain("needs a type and a name")
})

it("token authentication does not change the principal", () => {
  expect(samePrincipal(anonymous, { ...anonymous, token: true })).toBe(true)
  expect(samePrincipal(anonymous, { ...anonymous, type: "Group" })).toBe(false)
  expect(samePrincipal(anonymous, { ...anonymous, name: "alice" })).toBe(false)
})

it("only a login with a token marks a principal, which then may not manage tokens", () => {
  expect([userPrincipal("a"), Result.getOrThrow(parsePrincipal("Group:b")), nodePrincipal(1)]).toEqual([
    { type: "User", name: "a", token: false },
    { type: "Group", name: "b", token: false },
    { type: "Node", name: "1", token: false }
  ])
})
