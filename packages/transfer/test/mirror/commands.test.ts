/** `mirror` and `mirror cutover`, as an operator runs them. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { startBroker } from "@chronik-effect/testkit/index.ts"
import { expect, it, onTestFinished } from "vitest"
import { commandLine } from "../../../../test/support/CommandLine.ts"
import { CommandProcess } from "../../../../test/support/CommandProcess.ts"

function start(flags: ReadonlyArray<string>, env: NodeJS.ProcessEnv = {}) {
  const mirror = new CommandProcess(["mirror", ...flags], { env })
  onTestFinished(() => mirror[Symbol.dispose]())
  return mirror
}

const failure = (code: number, reason: RegExp) => ({ code, stderr: expect.stringMatching(reason) })

it("plans, resumes after kill -9 despite a bad topic, cuts over, and stops at Ctrl-C", async () => {
  await using source = await startBroker({ topics: ["shop.orders", "shop.tmp", "shop-other", "gone"] })
  await using target = await startBroker({ topics: ["shop.tmp"] })
  for (let i = 0; i < 20; i++) await source.produce("shop.orders", { value: `${i}`.padEnd(10_000) })
  await target.produce("shop.tmp", { value: "own" })
  for (const group of ["billing", "test-1"])
    await source.adminClient.resetGroup({ group, to: "latest", topics: [{ topic: "shop.orders" }] })
  const both = ["--from", source.bootstrap, "--bootstrap-server", target.bootstrap]
  const flags = [...both, "--topic", "shop.*", "--topic", "gone", "--skip-topic", "*.tmp", "--skip-group", "test-*"]
  const cutover = (...more: Array<string>) => commandLine("mirror", "cutover", ...both, "--idle", "0", ...more)

  expect(await commandLine("mirror", ...both)).toMatchObject(failure(1, /The plan has 1 problem/))
  expect(await commandLine("mirror", ...both, "--skip-topic", "shop.tpm")).toMatchObject(failure(2, /mean "shop.tmp"/))
  expect((await commandLine("mirror", ...flags, "--dry-run")).stdout).toContain("2 topics, 2 partitions, 1 group")
  expect(await cutover()).toMatchObject(failure(1, /has no mirror of the cluster/))
  expect((await target.adminClient.topics()).topics.map(({ topic }) => topic)).toEqual(["shop.tmp"])

  // The listeners have no SASL, so each client that has a login warns.
  const login = { CHRONIK_USER: "alice", CHRONIK_PASSWORD_FILE: import.meta.filename }
  const first = start([...flags, "--json", "--throttle", "20KB"], login)
  await first.prints('"type":"progress"')
  await expect.poll(() => target.topic("shop.orders").records()).not.toEqual([])
  const killed = await first.stop("SIGKILL")
  expect(JSON.parse(killed.stdout.split("\n")[0]!)).toMatchObject({ type: "plan", counts: { topics: 2 } })
  expect(killed.stderr.match(/\S+(?= does not use SASL)/g)).toEqual([target.bootstrap])

  expect(await commandLine("mirror", ...both)).toMatchObject(failure(1, /last start: --topic.*The plan has 1 problem/s))
  expect((await commandLine("mirror", ...both, "--dry-run")).stderr).toContain("this selection would replace")

  await source.adminClient.deleteTopic({ topic: "gone" })
  await source.produce("shop.orders", { value: "last" })
  const second = start([...flags, "--skip", "quotas"])
  await second.prints("problem: Topic gone cannot be mirrored")
  await expect.poll(() => target.topic("shop.orders").records()).toHaveLength(21)
  await target.adminClient.deleteTopic({ topic: "gone" })
  await second.prints(`chronik-effect mirror cutover ${both.join(" ")}\n`)

  expect(await cutover("--topic", "shop-*")).toMatchObject(failure(2, /matches no mirrored topic/))
  await source.adminClient.createTopic({ topic: "shop.new" })
  expect((await cutover("--dry-run")).stdout).toMatch(/^2 topics .* 1 group will be cut over.*\nDry run/)
  expect(JSON.parse((await cutover("--json")).stdout)).toMatchObject({ topics: ["shop.new", "shop.orders"], groups: 1 })
  expect(await target.topic("shop.orders").records()).toEqual(await source.topic("shop.orders").records())
  await target.produce("shop.orders", { value: "here" })
  await second.prints("only watches the source for late writes")
  expect(await second.stop("SIGINT")).toMatchObject(failure(130, /cut over, so there is nothing to resume/))

  await target.adminClient.deleteTopic({ topic: "shop.orders" })
  expect(await commandLine("mirror", ...flags)).toMatchObject(failure(1, /had --skip quotas.*Nothing was changed/s))
  expect(await commandLine("mirror", ...both, "--skip-topic", "*.tmp", "--skip", "quotas")).toMatchObject(
    failure(1, /left out these topics.*shop-other.*Nothing was changed/s)
  )
  const third = start([...flags, "--yes"])
  await third.prints("deleted after their cutover, and are mirrored again: shop.orders.")
  await third.prints("The last start had --skip quotas")
  await expect.poll(() => target.topic("shop.orders").records()).toHaveLength(21)
  expect(await third.stop("SIGINT")).toMatchObject(failure(130, /Run the same command again to resume/))
})

it("a cutover exits with 3 if the source has late writes to a topic of an earlier one", async () => {
  await using source = await startBroker({ topics: ["a", "b"] })
  await using target = await startBroker()
  const both = ["--from", source.bootstrap, "--bootstrap-server", target.bootstrap]
  const cutover = (topic: string) => commandLine("mirror", "cutover", ...both, "--idle", "0", "--topic", topic)
  await source.produce("a", { value: "early" })
  await start(both).prints(`chronik-effect mirror cutover ${both.join(" ")}\n`)
  expect(await cutover("a")).toMatchObject({ code: 0 })
  await source.produce("a", { value: "late" })
  expect(await cutover("*")).toMatchObject(failure(3, /wrote to topic a in the source after its cutover/))
  await target.produce("b", { value: "writable" })
})

it("gives each cluster its own TLS and login, and names the cluster and its flag in errors", async () => {
  const directory = mkdtempSync(join(tmpdir(), "chronik-mirror-"))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  const file = (name: string, ...lines: Array<string>) => {
    if (lines.length > 0) writeFileSync(join(directory, name), lines.join("\n"))
    return join(directory, name)
  }
  await commandLine("cert", "dev", "--dir", directory, "--client", "alice")
  await using source = await startBroker({
    config: {
      listeners: "SASL_SSL://127.0.0.1:0",
      "listener.name.sasl_ssl.ssl.client.auth": "required",
      "ssl.keystore.type": "PEM",
      "ssl.keystore.location": file("broker.pem"),
      "ssl.truststore.type": "PEM",
      "ssl.truststore.location": file("ca.pem")
    }
  })
  await using target = await startBroker({ config: { listeners: "SASL_PLAINTEXT://127.0.0.1:0" } })
  await source.adminClient.setPassword({ user: "alice", password: "old" })
  await target.adminClient.setPassword({ user: "bob", password: "new" })
  const config = (mechanism: string) => [
    "--from-command-config",
    file(
      "source",
      "security.protocol=SASL_SSL",
      `sasl.mechanism=${mechanism}`,
      'sasl.jaas.config=Login required username="alice" password="old";',
      `ssl.keystore.location=${file("alice.pem")}`
    )
  ]
  const ca = ["--from-tls-ca", file("ca.pem")]
  const plan = (password: string, ...flags: Array<string>) =>
    commandLine(
      "mirror",
      "--dry-run",
      "--from",
      source.bootstrap,
      "-b",
      target.bootstrap,
      "--user",
      "bob",
      "--password-file",
      file("password", password),
      ...flags
    )

  for (const mechanism of ["PLAIN", "SCRAM-SHA-512"])
    expect(await plan("new", ...config(mechanism), ...ca)).toMatchObject({ code: 0, stderr: "" })
  expect(await plan("old", ...config("PLAIN"), ...ca)).toMatchObject(
    failure(1, /^error: Target cluster: Authentication.* Check --user/)
  )
  expect(
    await plan("new", ...config("PLAIN"), ...ca, "--from-user", "bob", "--from-password-file", file("password"))
  ).toMatchObject(failure(1, /^error: Source cluster: Authentication.* Check --from-user/))
  expect(await plan("new", ...config("OTHER"), ...ca)).toMatchObject(failure(1, /in a --from-command-config file/))
})
