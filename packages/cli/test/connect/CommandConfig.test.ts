import { startBroker } from "@chronik-effect/testkit/index.ts"
import { expect, it } from "vitest"
import { commandLine } from "../../../../test/support/CommandLine.ts"
import { fileWith } from "../../../plans/test/apply/Files.ts"
import { readCommandConfig } from "../../src/connect/CommandConfig.ts"

const read = (...lines: ReadonlyArray<string>) => readCommandConfig(fileWith(lines.join("\n")))
const pem = (label: string): string => `-----BEGIN ${label}-----\nAAAA\n-----END ${label}-----\n`
const [CA, CERT, KEY] = [`${pem("CERTIFICATE")}${pem("CERTIFICATE")}`, pem("CERTIFICATE"), pem("PRIVATE KEY")]

it.each([[[]], [["ssl.truststore.type=PEM"]]])("keeps the backslashes of librdkafka's password, beside %j", (more) => {
  const { sasl } = read("security.protocol=sasl_plaintext", "sasl.password=a\\tb\\", "sasl.username=dom\\ada", ...more)
  expect(sasl!.credentials()).toMatchObject({ user: "dom\\ada", password: "a\\tb\\" })
})

it("applies Java's escapes to Java's names", () => {
  const { sasl } = read(
    "security.protocol=SASL_PLAINTEXT",
    'sasl.jaas.config=A required \\\n username="a" password="\\u0062";'
  )
  expect(sasl!.credentials()).toMatchObject({ user: "a", password: "b" })
})

it("reads librdkafka's TLS settings", () => {
  const { tls } = read(
    "security.protocol=ssl",
    `ssl.ca.location=${fileWith(CA)}`,
    `ssl.certificate.location=${fileWith(CERT)}`,
    `ssl.key.location=${fileWith(KEY)}`,
    "ssl.key.password=a\\b",
    "ssl.endpoint.identification.algorithm=none"
  )
  expect(tls).toEqual({ authorities: CA, cert: CERT, key: KEY, passphrase: "a\\b", anyName: true })
  expect(read("security.protocol=ssl", "ssl.ca.location=probe").tls).toEqual({ anyName: false })
})

it("rejects an empty CA file, and a certificate without its key", () => {
  expect(() => read("security.protocol=ssl", `ssl.ca.location=${fileWith("")}`)).toThrow("is not a PEM file")
  expect(() => read("security.protocol=ssl", `ssl.certificate.location=${fileWith(CERT)}`)).toThrow("only half")
})

it.each(["bootstrap.servers", "metadata.broker.list"])("connects to the cluster of %s", async (name) => {
  await using broker = await startBroker()
  const { stdout } = await commandLine("ready", "--command-config", fileWith(`${name}=${broker.bootstrap}`))
  expect(stdout).toBe(`A broker is ready at ${broker.bootstrap}.\n`)
})
