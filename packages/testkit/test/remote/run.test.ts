/** `run` with real commands. */
import { spawn } from "node:child_process"
import { once } from "node:events"
import { rmSync, writeFileSync } from "node:fs"
import { createServer } from "node:net"
import { networkInterfaces } from "node:os"
import { join } from "node:path"
import { text } from "node:stream/consumers"
import { afterAll, expect, it, onTestFinished } from "vitest"
import { freePort, temporaryDirectory } from "../../../../test/support/BrokerProcess.ts"
import { commandLine } from "../../../../test/support/CommandLine.ts"
import { LAUNCHER } from "../../../../test/support/Launcher.ts"
import { runCommand } from "../../../cli/src/commands/run/Run.ts"
import { connectBroker } from "../../src/index.ts"

const folder = temporaryDirectory()
afterAll(() => rmSync(folder, { recursive: true }))

const hasIpv6 = Object.values(networkInterfaces()).some((all) => all?.some(({ address }) => address === "::1"))

/** Starts a script and waits for its first output. `ended` waits until no process holds the pipes. */
async function start(script: string, ...flags: ReadonlyArray<string>) {
  // An inherited variable such as KAFKA_BROKERS would cause a warning.
  const env = Object.fromEntries(Object.entries(process.env).filter(([name]) => !/KAFKA|BROKER|REGISTRY/.test(name)))
  const child = spawn(process.execPath, [LAUNCHER, "run", ...flags, "--", "sh", "-c", script], {
    detached: true,
    cwd: folder,
    env
  })
  onTestFinished(() => void child.kill("SIGKILL"))
  const stderr = text(child.stderr)
  let stdout = ""
  child.stdout.on("data", (data) => {
    stdout += data
  })
  const ended = once(child, "close").then(async ([code]) => ({ code, stdout, stderr: await stderr }))
  await Promise.race([once(child.stdout, "data"), ended])
  return { child, first: stdout.trim(), ended }
}

it("gives the command a broker, stdin and stdout, and returns its exit code", async () => {
  const { child, first, ended } = await start("echo $KAFKA_BROKERS $CHRONIK_ADMIN; cat; exit 7", "--topic", "t")
  const [bootstrap = "", admin] = first.split(" ")
  expect((await connectBroker(admin)).bootstrap).toBe(bootstrap)
  expect((await commandLine("topic", "list", "--json", "-b", bootstrap)).stdout).toContain('"t"')
  child.stdin.end("input")
  expect(await ended).toEqual({ code: 7, stdout: `${first}\ninput`, stderr: expect.not.stringContaining("warning") })
})

it("requires a key at an admin port beyond loopback, and gives it to the command", async () => {
  const config = join(folder, "open.toml")
  writeFileSync(config, 'admin-host = "0.0.0.0"')
  const { first } = await start("echo $CHRONIK_ADMIN $CHRONIK_ADMIN_KEY; cat", "--config", config)
  const [admin, key] = first.replace("0.0.0.0", "127.0.0.1").split(" ")
  await expect(connectBroker(admin)).rejects.toThrow("requires its admin key")
  await connectBroker(admin, { key })
})

it("passes a signal once to a grandchild, which can still use the broker", async () => {
  // The first request loads code on both sides, which must not count against the five seconds for cleanup.
  const script = `const health = () => fetch("http://" + process.env.CHRONIK_ADMIN + "/health")
    process.on("SIGTERM", async () => { console.log("signal"); console.log("" + (await health()).status); process.exit() })
    health().then(() => console.log("ready")); setInterval(() => {}, 1e6)`
  const { child, ended } = await start(`"${process.execPath}" -e '${script}'; true`)
  process.kill(-child.pid!, "SIGTERM")
  expect(await ended).toEqual({
    code: 143,
    stdout: "ready\nsignal\n200\n",
    stderr: expect.stringContaining("No Kafka client used")
  })
})

it.runIf(process.platform === "linux").each(["Ctrl-C", "kill"])("passes %s on once in a terminal", async (how) => {
  const script = `process.on("SIGINT", () => console.log("signal")); process.stdin.on("data", () => process.exit(3))
    fs.writeFileSync("/dev/tty", "pid " + process.ppid + " ")`
  const line = `exec "${process.execPath}" "${LAUNCHER}" run "${process.execPath}" -e '${script}' 2>/dev/null`
  const child = spawn("script", ["-qec", line, "/dev/null"])
  onTestFinished(() => void child.kill("SIGKILL"))
  let output = ""
  child.stdout.on("data", (data) => {
    output += data
  })
  await expect.poll(() => output).toMatch(/pid \d+\s/)
  if (how === "kill") process.kill(Number(/pid (\d+)/.exec(output)![1]), "SIGINT")
  else child.stdin.write("\x03")
  await expect.poll(() => output).toContain("signal")
  child.stdin.write("\n")
  expect([(await once(child, "close"))[0], output.match(/signal/g)]).toEqual([3, ["signal"]])
})

it.runIf(process.platform === "linux")("ends a shell script on Ctrl-C", async () => {
  const line = `"${process.execPath}" "${LAUNCHER}" run sh -c 'echo ready; exec cat'; echo continued`
  const child = spawn("script", ["-qec", line, "/dev/null"], { env: { ...process.env, SHELL: "/bin/bash" } })
  onTestFinished(() => void child.kill("SIGKILL"))
  let output = ""
  child.stdout.on("data", (data) => {
    output += data
  })
  await expect.poll(() => output).toContain("ready")
  child.stdin.write("\x03")
  expect([(await once(child, "close"))[0], output]).toEqual([130, expect.not.stringContaining("continued")])
})

it("does not start the command if .env names a broker on another host", async () => {
  writeFileSync(join(folder, ".env"), "KAFKA_BROKERS=other:1\r\nexport APP_KAFKA_URL='other:1'\r\n")
  onTestFinished(() => rmSync(join(folder, ".env")))
  const stderr = expect.stringContaining("these variables: APP_KAFKA_URL in .env.")
  expect(await (await start("true")).ended).toMatchObject({ code: 2, stderr })
})

it("warns if .env names another local broker, and if no client used a fixed port", async () => {
  writeFileSync(join(folder, ".env"), "APP_KAFKA_URL=localhost:1")
  onTestFinished(() => rmSync(join(folder, ".env")))
  const { stderr } = await (await start("true", "--kafka-port", `${await freePort()}`)).ended
  expect(stderr).toContain("another broker or registry: APP_KAFKA_URL in .env.")
  expect(stderr).toContain("No Kafka client used")
})

it("starts the cluster of a Compose file, and leaves no process behind if it is killed", async () => {
  const ports = [await freePort(), await freePort()]
  const services = ports.map(
    (port) => `  k${port}: { image: kafka, ports: [${port}:9092], environment: [KAFKA_ZOOKEEPER_CONNECT=z] }`
  )
  writeFileSync(join(folder, "compose.yaml"), ["services:", ...services].join("\n"))
  const { child, first, ended } = await start(
    "echo $KAFKA_BROKERS; sleep 999; true",
    "--compose",
    join(folder, "compose.yaml")
  )
  expect(first).toBe(ports.map((port) => `localhost:${port}`).join())
  const address = `${hasIpv6 ? "[::1]" : "localhost"}:${ports[1]}`
  expect(await commandLine("topic", "create", "t", "--replication-factor", "2", "-b", address)).toMatchObject({
    code: 0
  })
  child.kill("SIGKILL")
  await ended
})

it.each(hasIpv6 ? ["127.0.0.1", "::1"] : ["127.0.0.1"])("runs nothing if the port is taken on %s", async (host) => {
  const port = await freePort()
  await using other = createServer().listen(port, host)
  await once(other, "listening")
  const { ended } = await start("echo ran", "--kafka-port", `${port}`)
  expect(await ended).toEqual({ code: 1, stdout: "", stderr: expect.stringContaining(`${port} on ${host} is in use`) })
})

it.each([
  [["no-such-command"], 127, "was not found"],
  [["npm test"], 127, "pass its words separately"],
  [[import.meta.filename], 126, "not executable"],
  [["sleep", "999"], 1, "The broker failed, so the command was stopped: disk"]
])("fails for %j with a failing broker", async (words, exitCode, message) => {
  const running = runCommand(words, process.env, Promise.resolve("disk"))
  await expect(running).rejects.toMatchObject({ exitCode, message: expect.stringContaining(message) })
})
