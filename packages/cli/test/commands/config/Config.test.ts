import { type EmbeddedBroker, startEmbedded } from "@chronik-effect/embedded/index.ts"
import { afterAll, beforeAll, describe, expect, it } from "vitest"
import { commandLine, rowsOf } from "../../../../../test/support/CommandLine.ts"

let broker: EmbeddedBroker
let at: ReadonlyArray<string>

beforeAll(async () => {
  broker = await startEmbedded()
  at = ["--bootstrap-server", broker.bootstrap]
  await commandLine("topic", "create", "t", ...at)
})
afterAll(() => broker.close())

describe("config", () => {
  it.each<readonly [resource: ReadonlyArray<string>, called: string, name: string, setBy: string]>([
    [["topic", "t"], "topic t", "retention.ms", "topic"],
    [["broker", "1"], "broker 1", "log.retention.ms", "this broker"],
    [["broker"], "all brokers", "log.retention.ms", "all brokers"]
  ])("sets, shows and unsets a config of %j", async (resource, called, name, setBy) => {
    const nothing = await commandLine("config", "describe", ...resource, ...at)
    expect(nothing.stdout).toBe(`No configs are set for ${called}. Use --all to show the effective values.\n`)
    const set = await commandLine("config", "alter", ...resource, "--set", `${name}=60000`, "--yes", ...at)
    const stderr = expect.stringMatching(/^warning: .* keeps records for only 1 minute\./m)
    expect(set).toEqual({ code: 0, stdout: `${name} = 60000 is set for ${called}.\n`, stderr })
    const shown = await commandLine("config", "describe", ...resource, ...at)
    expect(rowsOf(shown.stdout).slice(1)).toEqual([[name, "60000", setBy]])
    await commandLine("config", "alter", ...resource, "--unset", name, ...at)
    expect((await commandLine("config", "describe", ...resource, ...at)).stdout).toBe(nothing.stdout)
  })

  it.each([
    ["topic create big --config", "topic big", "max.message.bytes"],
    ["topic alter t --config", "topic t", "max.message.bytes"],
    ["config alter broker --set", "broker", "message.max.bytes"]
  ])("%s lowers a size to the limit, and says so", async (command, resource, name) => {
    const set = await commandLine(...command.split(" "), `${name}=50000000`, ...at)
    expect(set).toMatchObject({ code: 0, stderr: expect.stringContaining(`${name}=50000000 is lowered to 16711680`) })
    expect(set.stdout).not.toContain("50000000")
    const shown = await commandLine("config", "describe", ...resource.split(" "), ...at)
    expect(rowsOf(shown.stdout)[1]?.slice(0, 2)).toEqual([name, "16711680"])
    await commandLine("config", "alter", ...resource.split(" "), "--unset", name, ...at)
  })

  it("shows all effective configs, with their documentation in JSON", async () => {
    const all = await commandLine("config", "describe", "topic", "t", "--all", "--json", ...at)
    const configs: ReadonlyArray<{ readonly name: string; readonly documentation: string }> = JSON.parse(all.stdout)
    expect(configs.length).toBeGreaterThan(20)
    expect(configs.find(({ name }) => name === "cleanup.policy")).toMatchObject({
      value: "delete",
      source: "default",
      documentation: expect.stringMatching(/\w/)
    })
  })

  it.each<readonly [words: ReadonlyArray<string>, problem: string]>([
    [["describe", "topics", "t"], 'but is "topics". Did you mean "topic"?'],
    [["describe", "topic"], '"topic" must be followed by a topic name.'],
    [["describe", "broker", "one"], '"broker" must be followed by a broker ID, or by nothing for all brokers.'],
    [["describe", "broker", "7"], "The cluster has no broker 7. Its brokers are 1."],
    [["describe", "topic", "absent"], "UNKNOWN_TOPIC_OR_PARTITION"],
    [["alter", "topic", "t"], "Specify a change with --set NAME=VALUE or --unset NAME."],
    [
      ["alter", "topic", "t", "--set", "retention.ms"],
      '--set must be NAME=VALUE, such as retention.ms=1000, but is "retention.ms".'
    ],
    [["alter", "topic", "t", "--set", "retention.ms=soon"], "INVALID_CONFIG"],
    [["alter", "topic", "t", "--set", "no.such.key=1"], "INVALID_CONFIG"]
  ])("rejects %j", async (words, problem) => {
    const rejected = await commandLine("config", ...words, ...at)
    expect(rejected.code).not.toBe(0)
    expect(rejected.stdout).toBe("")
    expect(rejected.stderr).toContain(problem)
  })
})
