import { expect, it } from "vitest"
import { clientSettings } from "../../src/api/ClientSettings.ts"
import { SHORT_SESSION_MS } from "../../src/rules/ShortSession.ts"

const { kafkajs, platformatic, confluent } = clientSettings

it.each([
  kafkajs.consumer.sessionTimeout,
  platformatic.consumer.sessionTimeout,
  confluent.consumer["session.timeout.ms"]
])("the session of %i ms fits a broker whose minimum is 3 s, and is known as the kit's", (sessionMs) => {
  expect(sessionMs).toBeGreaterThanOrEqual(3_000)
  expect(sessionMs).toBe(SHORT_SESSION_MS)
})
