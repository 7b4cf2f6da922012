/** Destructive commands in scripts, in dry runs, and on a real pseudo-terminal. */
import { spawn } from "node:child_process"
import { once } from "node:events"
import { readFileSync } from "node:fs"
import { type Broker, startBroker } from "@chronik-effect/testkit/index.ts"
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest"
import { commandLine, type Printed } from "../../../../test/support/CommandLine.ts"
import { LAUNCHER } from "../../../../test/support/Launcher.ts"
import { fileWith } from "../../../plans/test/apply/Files.ts"

const QUESTION = "Continue? [y/N]"
const UNCONFIRMED = "Nothing was changed, because this looks like a mistake. To confirm it, add --yes."

let broker: Broker
let topics = 0
const run = (line: string): Promise<Printed> => commandLine(...line.split(" "), "-b", broker.bootstrap)
const exists = async (topic: string): Promise<boolean> => (await run(`topic describe ${topic}`)).code === 0

/** Creates a topic with a recent record, so that its deletion is a likely mistake. */
async function busyTopic(topic = `busy-${topics++}`): Promise<string> {
  await run(`topic create ${topic} -p 1`)
  await broker.produce(topic, [{ value: "a" }])
  return topic
}

beforeAll(async () => {
  const config = { "authorizer.class.name": "standard", "super.users": "User:ANONYMOUS" }
  broker = await startBroker({ config, schemaRegistry: true })
})
afterAll(() => broker.close())

const PROGRAM = `"${process.execPath}" "${LAUNCHER}"`

const onTerminal = (line: string) => scriptOnTerminal(`set -m; ${PROGRAM} ${line}; exit $?`)

function typedInto(shell: string, line: string) {
  const terminal = scriptOnTerminal(`HISTFILE= exec ${shell} -i`)
  terminal.type(`${line}; exit $?\n`)
  return terminal
}

function scriptOnTerminal(script: string) {
  const env = { ...process.env, CI: "", CHRONIK_BOOTSTRAP_SERVER: broker.bootstrap, SCRIPT: script }
  const child = spawn("script", ["-qec", 'eval "$SCRIPT"', "/dev/null"], { env })
  onTestFinished(() => void child.kill("SIGKILL"))
  let output = ""
  child.stdout.on("data", (data) => {
    output += data
  })
  return {
    asked: (count = 1, question = QUESTION) => expect.poll(() => output.split(question).length - 1).toBe(count),
    hangUp: () => child.kill("SIGKILL"),
    type: (keys: string) => child.stdin.write(keys),
    ended: once(child, "close").then(([code]) => ({ code, output }))
  }
}

describe.runIf(process.platform === "linux")("on a terminal", () => {
  it.each([
    ["no", "no\n", 1, "Cancelled"],
    ["Enter", "\n", 1, "Cancelled"],
    ["Ctrl-D", "\x04", 1, "Cancelled"],
    ["Ctrl-C", "\x03", 130, "Interrupted"]
  ])("%s changes nothing", async (_, keys, code, message) => {
    const topic = await busyTopic()
    const terminal = onTerminal(`topic delete ${topic}`)
    await terminal.asked()
    terminal.type(keys)
    expect(await terminal.ended).toEqual({ code, output: expect.stringContaining(message) })
    expect(await exists(topic)).toBe(true)
  })

  it.each([
    ["topic alter", (topic: string) => `topic alter ${topic} --partitions 2`],
    ["apply", (topic: string) => `apply ${fileWith(`topics: {${topic}: {partitions: 2}}`)}`]
  ])("%s prints a notice without a question", async (_, lineFor) => {
    const { code, output } = await onTerminal(lineFor(await busyTopic())).ended
    expect({ code, output }).toEqual({ code: 0, output: expect.stringMatching(/note: Topic \S+ has records/) })
  })

  it("group reset corrects a shift without a question", async () => {
    const topic = await busyTopic()
    for (const notice of ["has no offset", "leads outside the log"]) {
      const { code, output } = await onTerminal(`group reset shifted --topic ${topic} --shift-by 5 --execute`).ended
      expect({ code, output }).toEqual({ code: 0, output: expect.stringContaining(notice) })
    }
  })

  it("group reset moves a time to the start of the log without a question", async () => {
    const topic = await busyTopic()
    await run(`topic delete-records ${topic} --before-offset 1 --yes`)
    const { code, output } = await onTerminal(`group reset timed --topic ${topic} --to-datetime -1h --execute`).ended
    expect({ code, output }).toEqual({ code: 0, output: expect.stringContaining("so its start is used") })
  })

  it.each([
    ["typed", (line: string) => line],
    ["in a script", (line: string) => `sh ${fileWith(`${line}\ntrue`)}`],
    ["run by npx", (line: string) => line.replace(PROGRAM, "npx --no --offline chronik-effect")]
  ])("a command that is %s waits for the answer", async (_, around) => {
    const topic = await busyTopic()
    const terminal = typedInto("bash --norc", around(`${PROGRAM} topic delete ${topic}`))
    await terminal.asked()
    expect(await exists(topic)).toBe(true)
    terminal.type("n\x7fy\r")
    expect(await terminal.ended).toMatchObject({ code: 0 })
    expect(await exists(topic)).toBe(false)
  })

  it("Ctrl-C also ends a bash script", async () => {
    const [first, second] = [await busyTopic(), await busyTopic()]
    const script = fileWith(`for t in ${first} ${second}; do ${PROGRAM} topic delete $t; done`)
    const terminal = typedInto("bash --norc", `bash ${script}`)
    await terminal.asked()
    terminal.type("\x03")
    await terminal.asked(1, "Interrupted")
    terminal.type("exit\n")
    expect((await terminal.ended).output).not.toContain(`Topic ${second}`)
    expect([await exists(first), await exists(second)]).toEqual([true, true])
  })

  it.each([
    ["Ctrl-C", "\x03", /TRAPPED/],
    ["Ctrl-D", "\x04", /Cancelled/]
  ])("%s restores the terminal", async (_, keys, ending) => {
    const topic = await busyTopic()
    const terminal = scriptOnTerminal(`trap "echo TRAPPED" INT; stty -g; ${PROGRAM} topic delete ${topic}; stty -g`)
    await terminal.asked()
    terminal.type(keys)
    const { output } = await terminal.ended
    const lines = output.trim().split("\r\n")
    expect([output, lines.at(-1), await exists(topic)]).toEqual([expect.stringMatching(ending), lines[0], true])
  })

  it("a terminal that closes during the question changes nothing, even if the script ignores that", async () => {
    const topic = await busyTopic()
    const status = fileWith("")
    const terminal = scriptOnTerminal(`trap "" HUP; ${PROGRAM} topic delete ${topic}; echo $? > ${status}`)
    await terminal.asked()
    terminal.hangUp()
    await expect.poll(() => readFileSync(status, "utf8")).toMatch(/^[1-9]/)
    expect(await exists(topic)).toBe(true)
  })

  it("a Ctrl-D from before the question cancels the change", async () => {
    const terminal = onTerminal(`topic delete ${await busyTopic()}`)
    terminal.type("\x04")
    expect(await terminal.ended).toEqual({ code: 1, output: expect.stringContaining("Cancelled") })
  })

  it("each question takes one of the answers that were typed ahead", async () => {
    const [first, second] = [await busyTopic(), await busyTopic()]
    const terminal = scriptOnTerminal(`${PROGRAM} topic delete ${first}; ${PROGRAM} topic delete ${second}`)
    terminal.type("y\nn\n")
    expect(await terminal.ended).toEqual({ code: 1, output: expect.stringContaining("Cancelled") })
    expect([await exists(first), await exists(second)]).toEqual([false, true])
  })

  it.each([
    ["a background job, which the system would stop", (line: string) => `set -m; ${line} & wait $!`],
    ["a command with piped input, which is no answer", (line: string) => `echo y | ${line}`],
    ["a command with redirected warnings", (line: string) => `${line} 2>/dev/null`],
    ["a command in CI", (line: string) => `CI=true ${line}`]
  ])("%s fails without a question", async (_, around) => {
    const topic = await busyTopic()
    const { ended } = scriptOnTerminal(around(`${PROGRAM} topic delete ${topic}`))
    expect(await ended).toEqual({ code: 1, output: expect.not.stringContaining(QUESTION) })
    expect(await exists(topic)).toBe(true)
  })

  it("a new password is read twice, and is not shown", async () => {
    const terminal = onTerminal("user add carol")
    for (const prompt of ["New password for carol: ", "Repeat the password: "]) {
      await terminal.asked(1, prompt)
      terminal.type("carol-secret\r")
    }
    expect(await terminal.ended).toEqual({ code: 0, output: expect.not.stringContaining("carol-secret") })
  })

  it("yes applies the plan, unless it has become stale during the question", async () => {
    const [first, second] = [await busyTopic(), await busyTopic()]
    const terminal = onTerminal(`topic delete ${first} ${second}`)
    await terminal.asked()
    await run(`topic delete ${second} --yes`)
    await busyTopic(second)
    terminal.type("YES\n")
    expect(await terminal.ended).toEqual({ code: 1, output: expect.stringContaining("Make a new plan") })
    expect([await exists(first), await exists(second)]).toEqual([false, true])
  })

  it.each([
    ["config alter", (topic: string) => `config alter topic ${topic} --set retention.ms=30`],
    ["apply", (topic: string) => `apply ${fileWith(`topics: { ${topic}: { configs: { retention.ms: 30 } } }`)}`]
  ])("%s keeps a retention that was set during the question", async (_, lineFor) => {
    const topic = await busyTopic()
    const terminal = onTerminal(lineFor(topic))
    await terminal.asked()
    await run(`topic alter ${topic} --config retention.ms=-1`)
    terminal.type("y\n")
    expect(await terminal.ended).toEqual({ code: 1, output: expect.stringContaining("The plan is out of date") })
    expect((await broker.adminClient.topic({ topic })).configs["retention.ms"]).toBe("-1")
  })

  it("records that arrive during the question stay", async () => {
    const topic = await busyTopic()
    await run(`group reset slow --topic ${topic} --to-earliest --execute`)
    const terminal = onTerminal(`topic delete-records ${topic} --all`)
    await terminal.asked()
    await broker.produce(topic, [{ value: "later" }])
    terminal.type("y\n")
    expect(await terminal.ended).toMatchObject({ code: 0 })
    expect(await broker.topic(topic).records()).toMatchObject([{ value: "later" }])
  })

  it("there is no question with --yes", async () => {
    const topic = await busyTopic()
    expect(await onTerminal(`topic delete ${topic} --yes`).ended).toMatchObject({ code: 0 })
    expect(await exists(topic)).toBe(false)
  })

  it.each(["delete", "alter -p 2 --config retention.ms=30"])(
    "topic %s changes no topic before its question",
    async (command) => {
      const empty = `empty-${topics++}`
      await run(`topic create ${empty} -p 1`)
      const before = await run(`topic describe ${empty}`)
      const terminal = onTerminal(`topic ${command} ${empty} ${await busyTopic()}`)
      await terminal.asked()
      terminal.type("n\n")
      expect(await terminal.ended).toEqual({ code: 1, output: expect.stringContaining("Cancelled") })
      expect(await run(`topic describe ${empty}`)).toEqual(before)
    }
  )

  it("there is no question without a likely mistake", async () => {
    await run("topic create unused")
    expect(await onTerminal("topic delete unused").ended).toMatchObject({ code: 0 })
  })

  it("a write without a schema does not ask for the registry's password", async () => {
    await run("topic create plain")
    const { ended } = onTerminal(`produce plain --file ${fileWith("a\n")} --schema-registry-user bob`)
    expect(await ended).toEqual({ code: 0, output: expect.not.stringContaining("password") })
  })

  it("there is no question if a reset creates its group", async () => {
    const { ended } = onTerminal(`group reset fresh --topic ${await busyTopic()} --to-earliest --execute`)
    expect(await ended).toEqual({ code: 0, output: expect.stringContaining("so the reset creates it") })
  })
})

describe("without a terminal", () => {
  /** Returns a topic with a record, and a group of the same name that has not read it. */
  async function unreadTopic(): Promise<string> {
    const topic = await busyTopic()
    await run(`group reset ${topic} --topic ${topic} --to-earliest --execute`)
    return topic
  }
  const lineOf = (words: string, topic: string): string =>
    words.replaceAll("NAME", topic).replace(/topics: .*/, (yaml) => fileWith(yaml))
  const stateOf = async (topic: string): Promise<unknown> => [
    (await run("apply --export")).stdout,
    (await run(`consume ${topic}`)).stdout,
    (await run(`group reset ${topic} --shift-by 0 --json`)).stdout
  ]

  it.each([
    "topic delete NAME",
    "topic delete-records NAME --all",
    "topic create NAME-new --config retention.ms=30",
    "topic alter NAME --partitions 2 --config retention.ms=6M",
    "topic alter NAME --config delete.retention.ms=6M",
    "config alter topic NAME --set cleanup.policy=compact",
    "group delete NAME",
    "group delete --prefix NAME",
    "group delete-offsets NAME --topic NAME",
    "group reset NAME --to-datetime 2999-01-01T00:00:00Z --execute",
    "acl add NAME read --topic NAME --deny --host 10.0.0.0/8",
    "quota set --client-id NAME producer_byte_rate=10",
    "apply topics: {NAME-new: {configs: {retention.ms: 30}}}",
    "apply topics: {NAME: {partitions: 2, configs: {max.compaction.lag.ms: 6M}}}"
  ])("a likely mistake changes nothing until it has --yes: %s", async (words) => {
    const topic = await unreadTopic()
    const [line, before] = [lineOf(words, topic), await stateOf(topic)]
    const stderr = expect.stringMatching(new RegExp(`^warning: .*error: ${UNCONFIRMED}`, "ms"))
    expect(await run(line)).toEqual({ code: 1, stdout: "", stderr })
    expect(await stateOf(topic)).toEqual(before)
    expect(await run(`${line} --yes`)).toMatchObject({ code: 0 })
    expect(await stateOf(topic)).not.toEqual(before)
  })

  it.each([
    "topic alter NAME --partitions 2",
    "topic alter NAME --config retention.ms=1d --config max.message.bytes=100000",
    "topic alter NAME --config min.insync.replicas=2",
    "topic create NAME-new --config retention.ms=10m --config max.message.bytes=52428800",
    "topic create NAME --if-not-exists --config retention.ms=30",
    "config alter broker --set log.retention.ms=6d",
    "config alter group NAME-workers --set share.delivery.count.limit=3",
    "group reset NAME --to-latest --execute",
    "group reset NAME-new --copy-from NAME --execute",
    "acl add NAME read --topic *",
    "quota set --for-user NAME producer_byte_rate=1MB",
    "apply topics: {NAME: {partitions: 2}, NAME-new: {replicationFactor: 3}}"
  ])("an ordinary change has no warning: %s", async (words) => {
    const stderr = expect.not.stringContaining("warning")
    expect(await run(lineOf(words, await unreadTopic()))).toMatchObject({ code: 0, stderr })
  })

  it("more partitions need a yes only if compaction depends on where the keys are", async () => {
    await run("topic create table --config cleanup.policy=compact")
    await broker.produce("table", [{ key: "a", value: "a" }])
    const stderr = expect.stringContaining("tombstones will then no longer remove the older ones")
    expect(await run("topic alter table --partitions 2")).toMatchObject({ code: 1, stderr })
  })

  it("a doubtful value that was confirmed once does not stop later runs of apply", async () => {
    const fileFor = (more: string): string => fileWith(`topics: {brief: {configs: {retention.ms: 30}}${more}}`)
    const stderr = expect.stringContaining(UNCONFIRMED)
    expect(await run(`apply ${fileFor("")} --check`)).toMatchObject({ code: 1, stderr })
    expect(await run(`apply ${fileFor("")} --yes`)).toMatchObject({ code: 0 })
    expect(await run(`apply ${fileFor(", added: {}")}`)).toMatchObject({ code: 0 })
  })

  it("with --json, the error has the warnings as data", async () => {
    const { code, stdout, stderr } = await run(`topic delete-records ${await busyTopic()} --all --json`)
    expect([code, stdout, JSON.parse(stderr.trim().split("\n").at(-1)!).error.reason]).toMatchObject([
      1,
      "",
      { _tag: "confirmation-needed", findings: [{ level: "warning", reason: { _tag: "topic-emptied" } }] }
    ])
  })

  it("a change that the broker would reject does not advise --yes", async () => {
    await run("topic create only-compacted --config cleanup.policy=compact")
    const { code, stderr } = await run("topic delete-records only-compacted --all")
    expect([code, stderr.includes("--yes")]).toEqual([1, false])
    expect(stderr).toContain("error: Nothing was changed. The broker will reject this change")
  })

  it("the admin client applies a plan with warnings only with a yes", async () => {
    const [topic, admin] = [await busyTopic(), broker.adminClient]
    const plan = await admin.plan({ call: "deleteTopic", topic })
    for (const request of [plan, { id: plan.id, change: plan.change, basis: plan.basis }, { ...plan, yes: false }])
      await expect(admin.applyPlan(request)).rejects.toMatchObject({ reason: { _tag: "confirmation-needed" } })
    expect(await exists(topic)).toBe(true)
    await admin.applyPlan({ ...plan, yes: true })
    expect(await exists(topic)).toBe(false)
  })
})

it("a dry run shows the plan and changes nothing", async () => {
  await busyTopic("dry")
  await broker.adminClient.setPassword({ user: "bob", password: "secret" })
  await broker.adminClient.registerSchema({ subject: "dry", schema: '"string"' })
  await run("group reset dry --topic dry --to-earliest --execute")
  await run("acl add bob read --topic dry")
  await run("quota set --client-id dry producer_byte_rate=1MB")
  const state = async (): Promise<string> => {
    let text = ""
    for (const noun of ["group", "acl", "user", "quota", "schema"]) text += (await run(`${noun} list`)).stdout
    return text + (await run("topic describe dry")).stdout + (await run("schema compatibility dry")).stdout
  }
  const before = await state()
  for (const line of [
    "topic delete dry",
    "topic delete-records dry --all",
    "topic alter dry -p 2 --config retention.ms=30",
    "config alter topic dry --set retention.ms=30",
    "group delete dry",
    "acl add bob read --topic dry --deny",
    "acl remove bob",
    "user remove bob",
    "user passwd bob",
    "quota set --client-id dry producer_byte_rate=1KB",
    "quota delete --client-id dry",
    "schema delete dry --permanent",
    "schema compatibility dry --set NONE"
  ]) {
    const stdout = expect.stringMatching(/ will .*\nDry run: nothing has changed.\n$/s)
    expect(await run(`${line} --dry-run --yes`), line).toMatchObject({ code: 0, stdout })
  }
  expect(JSON.parse((await run("acl remove bob --dry-run --json")).stdout).effects).toMatchObject([{ kind: "access" }])
  expect(await state()).toBe(before)
})

it("acl add notes that the topic * covers all subjects", async () => {
  expect((await run("acl add eve read --topic *")).stderr).toContain(
    "note: An ACL for the topic * also covers all subjects"
  )
  expect((await run("acl add eve read --topic orders-* --group *")).stderr).not.toContain("subjects")
})

it("produce says that it has created a topic", async () => {
  await run("topic create orders")
  const produce = () =>
    commandLine("produce", "ordres", "-q", "--whole", "-f", import.meta.filename, "-b", broker.bootstrap)
  expect((await produce()).stderr).toMatch(/ordres did not exist, so it was created .* Did you mean "orders"/)
  expect(await produce()).toMatchObject({ code: 0, stderr: "" })
})

describe("topic delete-records", () => {
  beforeAll(async () => {
    await run("topic create log -p 2 --config retention.ms=-1")
    const records = [1, 2, 3, 4].map((day) => ({ value: "a", partition: 0, timestamp: Date.UTC(2020, 0, day) }))
    await broker.produce("log", [...records, { ...records[0]!, partition: 1 }])
  })

  it.each([
    ["log", "Specify exactly one of"],
    ["log --all --before-offset 1", "Specify exactly one of"],
    ["log --before-offset 1", "needs --partition"],
    ["log -p 0 --before-offset -1", "--before-offset must be"],
    ["log -p 0 -p 1 --before-offset 3", "Use an offset from 0 to 1"],
    ["log -p 2 --all", "has no partition 2"],
    ["log --before-time 2021", "must be an ISO 8601 time"],
    ["log --before-time 2999-01-01", "is in the future"],
    ["lgo --all", 'Did you mean "log"']
  ])("rejects %s", async (words, reason) => {
    expect((await run(`topic delete-records ${words}`)).stderr).toContain(reason)
    expect(await broker.topic("log").records()).toHaveLength(5)
  })

  it("deletes by offset, by time and all", async () => {
    expect(await run("topic delete-records log -p 0 --before-offset 1")).toEqual({
      code: 0,
      stderr: "Up to 1 record of log-0 below offset 1 will be deleted.\n",
      stdout: "log-0 now starts at offset 1.\n"
    })
    const { stdout } = await run("topic delete-records log --before-time 2020-01-03T00:00:00Z --json")
    expect(JSON.parse(stdout).startOffsets).toMatchObject([{ offset: 2 }, { offset: 1 }])
    expect((await run("topic delete-records log --all --yes")).stderr).toContain(
      "warning: This change empties topic log"
    )
    expect(await broker.topic("log").records()).toEqual([])
  })
})
