/** With `--json`, a failed command adds its reason to stderr, and changes nothing else. */
import { type Broker, startBroker } from "@chronik-effect/testkit/index.ts"
import { afterAll, beforeAll, expect, it } from "vitest"
import { commandLine } from "../../../../test/support/CommandLine.ts"
import { fileWith } from "../../../plans/test/apply/Files.ts"

let open: Broker
let secured: Broker
beforeAll(async () => {
  open = await startBroker({ adminPort: 0 })
  const config = { "sasl.enabled.mechanisms": "SCRAM-SHA-256" }
  secured = await startBroker({ users: { alice: "alice-secret" }, config })
})
afterAll(() => Promise.all([open.close(), secured.close()]))

async function failureOf(...argv: ReadonlyArray<string>): Promise<{ code: number; message: string; reason: unknown }> {
  const plain = await commandLine(...argv)
  const { code, stdout, stderr } = await commandLine(...argv, "--json")
  expect({ code, stdout }).toEqual({ code: plain.code, stdout: "" })
  expect(stderr.slice(0, plain.stderr.length)).toBe(plain.stderr)
  const { error } = JSON.parse(stderr.slice(plain.stderr.length))
  expect(plain.stderr).toContain(error.message)
  return { code, ...error }
}

const listAs = (password: string, mechanism = "SCRAM-SHA-256") => {
  const login = `org.apache.kafka.common.security.scram.ScramLoginModule required username="alice" password="${password}";`
  const properties = `security.protocol=SASL_PLAINTEXT\nsasl.mechanism=${mechanism}\nsasl.jaas.config=${login}\n`
  return failureOf("topic", "list", "-b", secured.bootstrap, "--command-config", fileWith(properties))
}

it("reports a broker's error, also after the command has explained it", async () => {
  expect(await failureOf("topic", "describe", "missing", "-b", open.bootstrap)).toMatchObject({
    code: 1,
    reason: { _tag: "broker-error", error: "UNKNOWN_TOPIC_OR_PARTITION", code: 3 }
  })
})

it("tells apart the ways in which a login fails", async () => {
  const address = secured.bootstrap
  expect((await listAs("wrong")).reason).toMatchObject({ _tag: "password-rejected", address })
  expect(await listAs("alice-secret", "SCRAM-SHA-512")).toMatchObject({
    message: expect.stringContaining("--command-config"),
    reason: { _tag: "mechanism-not-offered", address, mechanism: "SCRAM-SHA-512", offered: ["SCRAM-SHA-256"] }
  })
})

it("reports the error of an admin call", async () => {
  const { reason } = await failureOf("trace", "--admin", open.bootstrap)
  expect(reason).toMatchObject({ _tag: "kafka-port", node: `http://${open.bootstrap}` })
})

it("reports arguments that cannot be parsed", async () => {
  expect(await failureOf("topic", "list", "--no-such-flag")).toMatchObject({ code: 2, reason: { _tag: "usage" } })
})
