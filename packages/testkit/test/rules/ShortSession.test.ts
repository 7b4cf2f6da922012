import { expect, it } from "vitest"
import { clientSettings } from "../../src/api/ClientSettings.ts"
import { isShortSession } from "../../src/rules/ShortSession.ts"

const { kafkajs, platformatic, confluent } = clientSettings

it.each([
  kafkajs.consumer.sessionTimeout,
  platformatic.consumer.sessionTimeout,
  confluent.consumer["session.timeout.ms"]
])("the session of %i ms fits a broker whose minimum is 3 s, and is known as the kit's", (sessionMs) => {
  expect(sessionMs).toBeGreaterThanOrEqual(3_000)
  expect(isShortSession(sessionMs)).toBe(true)
})

it("knows the session of an earlier kit, but not an application's own 3 s", () => {
  expect([isShortSession(2_997), isShortSession(3_000)]).toEqual([true, false])
})
