/**
 * The program as a user starts it: real processes, started through the launcher.
 */
import { spawnSync } from "node:child_process"
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { afterAll, describe, expect, it, vi } from "vitest"
import { BrokerProcess, freePort } from "../../../../../test/support/BrokerProcess.ts"
import { runCommand } from "../../../../../test/support/CommandProcess.ts"
import { LAUNCHER } from "../../../../../test/support/Launcher.ts"

// Each test starts several processes, which share the host with other tests.
vi.setConfig({ testTimeout: 120_000 })

const folder = mkdtempSync(join(tmpdir(), "chronik-cli-"))
afterAll(() => rmSync(folder, { recursive: true, force: true }))

const serve = (...args: ReadonlyArray<string>): Promise<BrokerProcess> => BrokerProcess.start({ args })

describe("chronik-effect", () => {
  it.runIf(process.platform === "linux")("logs a data directory in memory, and doctor names it", async () => {
    using cleanup = new DisposableStack()
    const parent = cleanup.adopt(mkdtempSync("/dev/shm/chronik-"), (path) => rmSync(path, { recursive: true }))
    const directory = join(parent, "data")
    await using broker = await serve("--data-dir", directory)
    const { code, stdout } = await runCommand(["doctor", "--json", "-b", broker.bootstrap])
    expect(code).toBe(0)
    expect(JSON.parse(stdout)).toContainEqual(
      expect.objectContaining({ reason: { _tag: "directory-volatile", directory, storage: "memory" } })
    )
    await broker.end("SIGTERM")
    expect(broker.output).toContain("a reboot erases it")
  })

  it("serves, and topics are created, listed, described and deleted", async () => {
    await using broker = await serve("--ephemeral")
    const at = ["-b", broker.bootstrap]
    expect(
      await runCommand(["topic", "create", "orders", "-p", "2", "--config", "retention.ms=5s", ...at])
    ).toMatchObject({
      code: 0,
      stdout: "Topic orders created with 2 partitions and replication factor 1.\n"
    })
    const again = await runCommand(["topic", "create", "orders", ...at])
    expect(again.code).toBe(1)
    expect(again.stderr).toContain("TOPIC_ALREADY_EXISTS")
    expect((await runCommand(["topic", "create", "orders", "--if-not-exists", ...at])).code).toBe(0)
    expect(JSON.parse((await runCommand(["topic", "list", "--json", ...at])).stdout)).toEqual([
      { name: "orders", partitions: 2 }
    ])
    const described = JSON.parse((await runCommand(["topic", "describe", "orders", "--json", ...at])).stdout)
    expect(described).toMatchObject({ name: "orders", configs: { "retention.ms": "5000" } })
    expect(described.partitions).toHaveLength(2)
    expect((await runCommand(["topic", "delete", "orders", ...at])).code).toBe(0)
    expect(await runCommand(["topic", "describe", "orders", ...at])).toMatchObject({
      code: 1,
      stderr: expect.stringContaining("UNKNOWN_TOPIC_OR_PARTITION")
    })
    expect((await runCommand(["topic", "delete", "orders", "--if-exists", ...at])).code).toBe(0)
  })

  it("warns about open access in a JSON log", async () => {
    await using broker = await serve("--ephemeral", "--host", "0.0.0.0", "--admin-port", "off")
    await broker.end("SIGTERM")
    expect(broker.stderr).toMatch(/"level":"WARN".*no authentication on 0.0.0.0/)
  })

  it.each([
    [folder, "Cannot remove"],
    [join(folder, "missing/ready"), "Cannot write"]
  ])("exits if it cannot use the ready file (%#)", async (path, reason) => {
    const result = await runCommand([
      "serve",
      "--ephemeral",
      "--kafka-port",
      "0",
      "--admin-port",
      "off",
      "--ready-file",
      path
    ])
    expect(result).toMatchObject({ code: 1, stderr: expect.stringContaining(`${reason} the --ready-file`) })
  })

  it.runIf(process.platform === "linux")("fails if its output is lost", () => {
    const { status, stderr } = spawnSync("sh", ["-c", '"$0" "$1" --version >/dev/full', process.execPath, LAUNCHER])
    expect([status, String(stderr)]).toEqual([1, expect.stringMatching(/^error: Cannot write to stdout: ENOSPC/)])
  })

  it("benchmarks every mode and reads back what it wrote", async () => {
    await using broker = await serve("--ephemeral")
    const modes = "produce,consume,round-trip,metadata"
    const flags = [
      "-n",
      "4",
      "-p",
      "3",
      "-d",
      "0.5",
      "--warm-up",
      "0.1",
      "--preload",
      "2000",
      "--batch-size",
      "3",
      "-q"
    ]
    const result = await runCommand(["bench", "-b", broker.bootstrap, "-m", modes, ...flags, "--json", "-"])
    expect(result.stderr).toContain("CHECK")
    expect(result.code).toBe(0)
    const { runs } = JSON.parse(result.stdout)
    expect(runs.map((one: { mode: string }) => one.mode)).toEqual(modes.split(","))
    for (const one of runs) {
      expect(one).toMatchObject({ ok: true, errors: 0 })
      expect(one.requests).toBeGreaterThan(0)
      if (one.mode !== "metadata") expect(one.check.read).toBe(one.check.confirmed)
    }
    expect(JSON.parse((await runCommand(["topic", "list", "--json", "-b", broker.bootstrap])).stdout)).toEqual([])
  })

  it("stops gracefully on SIGTERM, and keeps its data", async () => {
    const dataDir = join(folder, "stop")
    {
      await using broker = await serve("--data-dir", dataDir)
      expect((await runCommand(["topic", "create", "kept", "-b", broker.bootstrap])).code).toBe(0)
      expect(await broker.end("SIGTERM")).toBe(0)
    }
    await using again = await serve("--data-dir", dataDir)
    expect((await runCommand(["topic", "describe", "kept", "-b", again.bootstrap])).code).toBe(0)
  })

  it("prints one line that says what is wrong and what to do", async () => {
    await using broker = await serve("--ephemeral")
    const port = broker.bootstrap.split(":")[1]!
    const broken = join(folder, "broken.toml")
    writeFileSync(broken, 'kafka-port = 1\nhost = "x\n')
    const occupied = join(folder, "occupied")
    writeFileSync(occupied, "")
    const cases: ReadonlyArray<readonly [ReadonlyArray<string>, string]> = [
      [["serve", "--ephemeral", "--kafka-port", port], `Port ${port} on 127.0.0.1 is in use by another process`],
      [["serve", "--ephemeral", "--kafka-port", "0", "--admin-port", port], "choose another port with --admin-port"],
      [["serve", "--data-dir", occupied, "--kafka-port", "0"], "is not a directory"],
      [["serve", "--ephemeral", "--host", "203.0.113.1", "--kafka-port", "0"], "is not an address of this host"],
      [["serve", "--config", broken], "is not valid TOML: line 2"],
      [["serve", "--kafka-port", "ninety"], "--kafka-port must be a port"],
      [["serve", "--efemeral"], 'Did you mean "--ephemeral"?'],
      [["topic", "list", "-b", "http://x"], "must be a comma-separated list of HOST:PORT"]
    ]
    const results = await Promise.all(cases.map(([args]) => runCommand(args)))
    for (const [i, result] of results.entries()) {
      expect(result.stderr).toContain(cases[i]![1])
      expect(result.stderr.trim().split("\n")).toHaveLength(1)
      expect(result.code).toBeGreaterThan(0)
    }
    const nobody = await runCommand(["topic", "list", "-b", "127.0.0.1:1", "--timeout", "2"])
    expect(nobody.stderr).toContain("Waiting up to 2 s")
    expect(nobody.stderr).toContain("Is a broker running at 127.0.0.1:1?")
    expect(nobody.code).toBe(1)
  })

  it("lets a script continue as soon as its broker is ready", async () => {
    const port = await freePort()
    const readyFile = join(folder, "ready")
    writeFileSync(readyFile, "of a process that was killed")
    // Both start at once, as in `serve & topic create`: the command waits for the broker.
    await using broker = new BrokerProcess({ port, args: ["--ephemeral", "--ready-file", readyFile] })
    broker.launch()
    const created = await runCommand(["topic", "create", "orders", "-b", `127.0.0.1:${port}`])
    expect(created).toMatchObject({ code: 0 })
    expect(readFileSync(readyFile, "utf8")).toBe(`127.0.0.1:${port}\n`)
    expect(await runCommand(["ready", "-b", `127.0.0.1:${port}`])).toMatchObject({ code: 0 })
    expect(await broker.end("SIGTERM")).toBe(0)
    expect(existsSync(readyFile)).toBe(false)
  })

  it("says that the advertised address is wrong, not that no broker runs", async () => {
    await using broker = await serve("--ephemeral", "--advertised-addr", "127.0.0.1:1")
    const [, port] = broker.bootstrap.split(":")
    const result = await runCommand(["topic", "create", "orders", "-b", `127.0.0.1:${port}`, "--timeout", "1"])
    expect(result.stderr).toContain("The cluster advertises 127.0.0.1:1")
    expect(result.stderr).toContain("--advertised-addr")
    expect(result.stderr).not.toContain("Is a broker running")
  })

  it("rejects a data directory that another process uses", async () => {
    const dataDir = join(folder, "locked")
    await using first = await serve("--data-dir", dataDir)
    const second = await runCommand(["serve", "--data-dir", dataDir, "--kafka-port", "0"])
    expect(second.code).toBe(1)
    expect(second.stderr).toContain(dataDir)
    expect(first.child.exitCode).toBeNull()
  })

  it("shows its version and its help", async () => {
    expect((await runCommand(["--version"])).stdout).toMatch(/^\d+\.\d+\.\d+\n$/)
    const help = await runCommand(["serve", "--help"])
    expect(help.code).toBe(0)
    for (const flag of [
      "--data-dir",
      "--kafka-port",
      "--advertised-addr",
      "--default-partitions",
      "--unsafe-no-fsync"
    ]) {
      expect(help.stdout).toContain(flag)
    }
  })
})
