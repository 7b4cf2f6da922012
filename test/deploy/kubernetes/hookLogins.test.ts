/** Starts a node with the chart's security flags, and runs the hooks' command with the hooks' variables. */
import { execFileSync } from "node:child_process"
import { mkdirSync, rmSync, writeFileSync } from "node:fs"
import { dirname, join, resolve } from "node:path"
import { afterAll, beforeAll, expect, it, onTestFinished } from "vitest"
import { parseAllDocuments } from "yaml"
import { signedCertificates } from "../../../packages/cli/src/commands/cert/Cert.ts"
import { BrokerProcess, freePort, temporaryDirectory } from "../../support/BrokerProcess.ts"
import { expectSuccess } from "../../support/CommandProcess.ts"

interface Container {
  readonly args: ReadonlyArray<string>
  readonly env: ReadonlyArray<{ readonly name: string; readonly value: string }>
}

const CHART = resolve(import.meta.dirname, "../../../deploy/chart")
const root = temporaryDirectory()
const local = (text: string): string => text.replaceAll("/etc/chronik", root)

beforeAll(async () => {
  const made = await signedCertificates([{ file: "node", subject: "CN=kafka", names: ["127.0.0.1"] }], 1)
  const blocks = made.get("node")!.split(/(?=-----BEGIN)/)
  const files = {
    "tls/tls.crt": blocks.filter((block) => !block.includes("PRIVATE KEY")).join(""),
    "tls/tls.key": blocks.find((block) => block.includes("PRIVATE KEY"))!,
    "tls/ca.crt": made.get("ca.pem")!,
    "keys/admin-password": "a-long-password"
  }
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(join(root, name)), { recursive: true })
    writeFileSync(join(root, name), text)
  }
})
afterAll(() => rmSync(root, { recursive: true }))

function containerOf(values: string, name: string): Container {
  const text = execFileSync("helm", ["template", "kafka", CHART, "--set", values], { encoding: "utf8" })
  const objects = parseAllDocuments(text).map((one) => one.toJS())
  return objects.find((one) => one?.metadata.name === name && one.spec?.template).spec.template.spec.containers[0]
}

const [AUTH, TLS] = ["auth.enabled=true", "tls.existingSecret=tls"]
const OPEN_TLS = `auth.enabled=false,${TLS}`
const only = (mechanism: string): string => `config.sasl.enabled.mechanisms=${mechanism}`
const REQUIRED = "config.ssl.client.auth=required"
const RULE = "config.ssl.principal.mapping.rules=RULE:^CN=app$/app/"

// A second entry has the new values of an upgrade, whose first hook logs in to the old nodes.
it.each(
  [
    [`${AUTH},${only("SCRAM-SHA-512")}`, AUTH],
    [`${AUTH},${only("PLAIN")}`, `${AUTH},hooks.env[0].name=CHRONIK_SASL_MECHANISMS,hooks.env[0].value=PLAIN`],
    [`${AUTH},config.listener.name.INTERNAL.sasl.enabled.mechanisms=PLAIN,config.connections.max.reauth.ms=60000`],
    [`${AUTH},${TLS},${only("PLAIN")},config.listener.name.internal.ssl.client.auth=required`, `${AUTH},${TLS}`],
    [`${OPEN_TLS},${REQUIRED}`, OPEN_TLS],
    [`${OPEN_TLS},${REQUIRED},${RULE}\\,DEFAULT,config.ssl.enabled.protocols=TLSv1.2`],
    [`${OPEN_TLS},config.ssl.client.auth=requested,${RULE}`]
  ].map((all) => ({ all }))
)("the hooks log in with $all.0", { tags: ["full", "helm"] }, async ({ all }) => {
  const pod = containerOf(all[0]!, "kafka")
  const [protocol] = /protocol=\w+/.exec(pod.env.find(({ name }) => name === "INTERNAL_LISTENER")!.value)!
  const flags = pod.args.filter((flag) => /^--(set|tls)/.test(flag)).map((flag) => local(flag).replaceAll("$$", "$"))
  const [port, dataDir] = [await freePort(), temporaryDirectory()]
  // The test's support code finds out on a second listener that the node has started.
  const internal = `127.0.0.1:${await freePort()}`
  const listeners = [`--listener=internal=${internal},${protocol}`, `--listener=probe=127.0.0.1:${port}`]
  const node = new BrokerProcess({
    port,
    dataDir,
    args: [...listeners, "--admin-port", "0", ...flags],
    hasListeners: true
  })
  onTestFinished(() => node.dispose())
  await expectSuccess([
    "user",
    "add",
    "admin",
    "--data-dir",
    dataDir,
    "--new-password-file",
    join(root, "keys/admin-password")
  ])
  await node.start()
  for (const values of all) {
    const variables = containerOf(values, "kafka-pre-hook").env.filter(({ name }) => name.startsWith("CHRONIK_"))
    const env = Object.fromEntries(variables.map(({ name, value }) => [name, local(value)]))
    const { stdout } = await expectSuccess(["cluster", "status", "--json"], {
      env: { ...env, CHRONIK_BOOTSTRAP_SERVER: internal }
    })
    expect(JSON.parse(stdout).controller).toBe(1)
  }
})
