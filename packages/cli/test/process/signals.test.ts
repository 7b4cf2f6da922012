/**
 * How the broker process responds to signals and to a closed terminal under a shell, systemd or a container, and what
 * it logs.
 */
import { spawn } from "node:child_process"
import { once } from "node:events"
import { connect } from "node:net"
import { expect, it } from "vitest"
import { BrokerProcess } from "../../../../test/support/BrokerProcess.ts"

const accepts = (port: number): Promise<boolean> =>
  new Promise((settle) => {
    const socket = connect(port, "127.0.0.1", () => {
      socket.destroy()
      settle(true)
    })
    socket.on("error", () => settle(false))
  })

it("writes nothing but JSON, from the ready line to the stop, and exits with 0 on SIGTERM", async () => {
  await using broker = await BrokerProcess.start({ args: ["--ephemeral"] })
  expect(broker.report).toMatchObject({
    message: "ready",
    level: "INFO",
    host: "127.0.0.1",
    timestamp: expect.stringMatching(/^\d{4}-.*Z$/)
  })
  expect(await broker.end("SIGTERM")).toBe(0)
  const lines = `${broker.stdout}${broker.stderr}`.trimEnd().split("\n")
  const messages = lines.map((line) => JSON.parse(line).message)
  expect(messages[0]).toBe("ready")
  expect(messages).toContain("stopping")
  expect(messages.at(-1)).toBe("stopped")
})

it("keeps running when its terminal closes, and stops on SIGTERM", async () => {
  await using broker = await BrokerProcess.start({ args: ["--ephemeral"] })
  const { port, child } = broker
  child.kill("SIGHUP")
  await expect
    .poll(() => broker.stderr.split("\n").find((line) => line.includes("SIGHUP")))
    .toContain(`SIGTERM to process ${child.pid}`)
  // With no reader, every further write fails.
  child.stdout!.destroy()
  child.stderr!.destroy()
  child.kill("SIGHUP")
  for (let i = 0; i < 3; i++) expect(await accepts(port)).toBe(true)
  child.kill("SIGTERM")
  expect(await once(child, "exit")).toEqual([0, null])
})

it.each(["SIGTERM", "SIGKILL"] as const)("exits with the shell in which npm runs it, on %s", async (signal) => {
  const env = { ...process.env, npm_lifecycle_event: "npx" }
  await using broker = await BrokerProcess.start({
    args: ["--ephemeral"],
    // `; true` keeps the shell from replacing itself with the broker.
    spawn: (...command) => spawn("sh", ["-c", '"$0" "$@"; true', process.execPath, ...command], { env })
  })
  // The broker holds the shell's pipes, so this resolves only when the broker has exited too.
  await broker.end(signal)
  expect(await accepts(broker.port)).toBe(false)
})
