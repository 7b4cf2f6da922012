import { expect, it } from "vitest"
import { parseScramChallenge, parseScramFirst, scramName } from "../../src/security/ScramMessages.ts"

it.each(["a,b", "a=b", "=2C"])("the name %s survives its escapes, so it stands for no other user", (name) => {
  const escaped = scramName(name)
  expect(parseScramFirst(`n,a=${escaped},n=${escaped},r=x`)).toMatchObject({ user: name, authorizationId: name })
})

it.each([
  [",tokenauth=true", true],
  [",a=b,tokenauth=true", true],
  [",tokenauth=false", false],
  [",a=tokenauth=true", false]
])("with the extensions %s, the user is a token: %s", (extensions, token) => {
  expect(parseScramFirst(`n,,n=a,r=x${extensions}`)?.token).toBe(token)
})

it.each([
  ["m=more,r=x,s=AA==,i=1,a=b", { nonce: "x", salt: "AA==", iterations: 1 }],
  ["a=b,r=x,s=AA==,i=1", undefined],
  ["r=x,s=AA==,i=1234567890", undefined]
])("reads the challenge %s as %j", (text, challenge) => expect(parseScramChallenge(text)).toEqual(challenge))
