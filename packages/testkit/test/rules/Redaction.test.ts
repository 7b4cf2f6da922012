import { apis } from "@chronik-effect/core/protocol/ApiKeys.ts"
import type { ApiName } from "@chronik-effect/core/protocol/ApiNames.ts"
import { expect, it } from "vitest"
import { hasSecrets } from "../../src/rules/Redaction.ts"

/** The fields that have a login, a token or a password. */
const SECRET_FIELD = /"(authBytes|hmac|saltedPassword)"/
const SETS_CONFIGS = ["AlterConfigs", "IncrementalAlterConfigs"]

it("hides the messages of every API that has a secret field", () => {
  const names = [...apis.values()]
    .filter(({ request, response }) => SECRET_FIELD.test(JSON.stringify([request, response], withoutBigints)))
    .map(({ name }) => name)
  expect(names).toContain("DescribeDelegationToken")
  expect([...names, ...SETS_CONFIGS].filter((name) => !hasSecrets(name as ApiName))).toEqual([])
})

function withoutBigints(_key: string, value: unknown): unknown {
  return typeof value === "bigint" ? String(value) : value
}
