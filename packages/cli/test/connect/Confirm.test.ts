/** Destructive commands in scripts, in dry runs, and on a real pseudo-terminal. */
import { spawn } from "node:child_process"
import { once } from "node:events"
import { readFileSync } from "node:fs"
import { type Broker, startBroker } from "@chronik-effect/testkit/index.ts"
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest"
import { commandLine, type Printed } from "../../../../test/support/CommandLine.ts"
import { LAUNCHER } from "../../../../test/support/Launcher.ts"
import { directoryWith, fileWith } from "../../../plans/test/apply/Files.ts"

const QUESTION = "Continue? [y/N]"
const COUNTDOWN = "in 10 s unless you press a key."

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

const onTerminal = (line: string, CI = "") => scriptOnTerminal(`set -m; ${PROGRAM} ${line}; exit $?`, CI)

/** The command after it keeps a shell from replacing itself with the program. */
const inScript = (line: string) => scriptOnTerminal(`${PROGRAM} ${line}; exit $?`)

function typedInto(shell: string, line: string) {
  const terminal = scriptOnTerminal(`HISTFILE= exec ${shell} -i`)
  terminal.type(`${line}; exit $?\n`)
  return terminal
}

function scriptOnTerminal(script: string, CI = "") {
  const env = { ...process.env, CI, CHRONIK_BOOTSTRAP_SERVER: broker.bootstrap, SCRIPT: script }
  // Like an SSH server, the owner of the terminal does not have the command in its own command line.
  const child = spawn("script", ["-qec", 'eval "$SCRIPT"', "/dev/null"], { env })
  onTestFinished(() => void child.kill("SIGKILL"))
  let output = ""
  child.stdout.on("data", (data) => {
    output += data
  })
  return {
    asked: (count = 1, question = QUESTION) => expect.poll(() => output.split(question).length - 1).toBe(count),
    output: () => output,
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
    ["topic alter", (topic: string) => `topic alter ${topic} --config max.compaction.lag.ms=6M`],
    ["apply", (topic: string) => `apply ${fileWith(`topics: {${topic}: {configs: {max.compaction.lag.ms: 6M}}}`)}`]
  ])("%s prints a notice without a question", async (_, lineFor) => {
    const { code, output } = await onTerminal(lineFor(await busyTopic())).ended
    expect({ code, output }).toEqual({ code: 0, output: expect.stringContaining("=6M means minutes") })
  })

  it("apply asks before it sets a retention that has no effect", async () => {
    const topic = await busyTopic()
    await run(`topic alter ${topic} --config cleanup.policy=compact --yes`)
    const configs = "{cleanup.policy: compact, retention.ms: 30d}"
    const terminal = onTerminal(`apply ${fileWith(`topics: {${topic}: {configs: ${configs}}}`)}`)
    await terminal.asked()
    terminal.type("no\n")
    expect(await terminal.ended).toEqual({ code: 1, output: expect.stringContaining("has no effect") })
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

  const NPM = "--no --offline chronik-effect"
  it.each([
    ["bash --norc", `${PROGRAM} WORDS`],
    ["dash", `${PROGRAM} WORDS`],
    ["bash --norc", `npx ${NPM} WORDS`],
    ["dash", `npm exec ${NPM} -- WORDS`],
    ["bash --norc", `${PROGRAM} WORDS | cat`],
    ["bash --norc", `true | ${PROGRAM} WORDS </dev/tty`],
    ["bash --norc", `(cd /; ${PROGRAM} WORDS; true)`],
    ["bash --norc", `for i in 1; do timeout 600 ${PROGRAM} WORDS; done`],
    ["bash --norc", `script -qec '${PROGRAM} WORDS' /dev/null`]
  ])("a command that is typed into %s asks without a countdown: %s", async (shell, line) => {
    // npm hides such an id in its own command line.
    const topic = await busyTopic(`${topics++}-123e4567-e89b-42d3-a456-426614174000`)
    const terminal = typedInto(shell, line.replace("WORDS", `topic delete '${topic}'`))
    await terminal.asked()
    terminal.type("n\r")
    const { output } = await terminal.ended
    expect([output.includes("Cancelled"), output.includes(COUNTDOWN), await exists(topic)]).toEqual([true, false, true])
  })

  it.each([
    ["a file", (line: string) => `sh ${fileWith(`${line}\ntrue`)}`],
    ["a list of commands", (line: string) => `sh -c '${line}; true'`],
    ["a subshell", (line: string) => `bash ${fileWith(`(${line}; true); true`)}`],
    [
      "a launcher with its own terminal",
      (line: string) => `sh ${fileWith(`script -qec 'exec ${line}' /dev/null; true`)}`
    ],
    ["npx", (line: string) => `sh ${fileWith(`${line.replace(PROGRAM, `npx ${NPM}`)}\ntrue`)}`],
    [
      "npm run",
      (line: string) =>
        `npm run --prefix ${directoryWith({ "package.json": JSON.stringify({ scripts: { x: line } }) })} x`
    ]
  ])("a script counts down, and asks only after a key: %s", async (_, around) => {
    const topic = await busyTopic()
    const terminal = typedInto("bash --norc", around(`${PROGRAM} topic delete ${topic}`))
    await terminal.asked(1, COUNTDOWN)
    expect(terminal.output()).not.toContain(QUESTION)
    terminal.type("x")
    await terminal.asked()
    terminal.type("y\r")
    expect(await terminal.ended).toMatchObject({ code: 0 })
    expect(await exists(topic)).toBe(false)
  })

  it("Ctrl-C during a countdown also ends a bash script", async () => {
    const [first, second] = [await busyTopic(), await busyTopic()]
    const script = fileWith(`for t in ${first} ${second}; do ${PROGRAM} topic delete $t; done`)
    const terminal = typedInto("bash --norc", `bash ${script}`)
    await terminal.asked(1, COUNTDOWN)
    terminal.type("\x03")
    await terminal.asked(1, "Interrupted")
    terminal.type("exit\n")
    expect((await terminal.ended).output).not.toContain(`Topic ${second}`)
    expect([await exists(first), await exists(second)]).toEqual([true, true])
  })

  it("a countdown ends as the command would without a terminal, but no question does", async () => {
    const [typed, stopped, unattended, recreated, kept] = await Promise.all([
      busyTopic(),
      busyTopic(),
      busyTopic(),
      busyTopic(),
      busyTopic()
    ])
    const waiting = [typedInto("bash --norc", `${PROGRAM} topic delete ${typed}`), inScript(`topic delete ${stopped}`)]
    await waiting[1]!.asked(1, COUNTDOWN)
    waiting[1]!.type("\r")
    for (const terminal of waiting) await terminal.asked()
    // These countdowns begin later, so any limit of the questions would end first.
    const script = scriptOnTerminal(`${PROGRAM} topic delete ${unattended} && echo FINISHED`)
    const stale = inScript(`topic delete ${recreated}`)
    const loss = inScript(`apply ${fileWith(`topics: { ${kept}: { configs: { retention.ms: 30 } } }`)}`)
    await stale.asked(1, COUNTDOWN)
    await run(`topic delete ${recreated}`)
    await busyTopic(recreated)
    expect(await script.ended).toEqual({ code: 0, output: expect.stringMatching(/made in 10 s.*in 1 s.*FINISHED/s) })
    expect(script.output()).not.toContain(QUESTION)
    expect(await stale.ended).toEqual({ code: 1, output: expect.stringContaining("Make a new plan") })
    expect(await loss.ended).toEqual({ code: 1, output: expect.stringMatching(/will fail in 10 s.*add --yes/s) })
    expect((await broker.adminClient.topic({ topic: kept })).configs["retention.ms"]).not.toBe("30")
    expect(await Promise.all([typed, stopped, unattended, recreated].map(exists))).toEqual([true, true, false, true])
    for (const terminal of waiting) {
      terminal.type("n\x7fy\r")
      expect(await terminal.ended).toMatchObject({ code: 0 })
    }
    expect([await exists(typed), await exists(stopped)]).toEqual([false, false])
  })

  it.each([
    ["Ctrl-C", ["\x03"], /TRAPPED/],
    ["Ctrl-C at the question", [" ", "\x03"], /TRAPPED/],
    ["Ctrl-D", ["\x04"], /Cancelled/],
    ["a whole line", ["n\n"], /Cancelled/]
  ])("%s ends a countdown without the change, and restores the terminal", async (_, [first, second], ending) => {
    const topic = await busyTopic()
    const terminal = scriptOnTerminal(`trap "echo TRAPPED" INT; stty -g; ${PROGRAM} topic delete ${topic}; stty -g`)
    await terminal.asked(1, COUNTDOWN)
    terminal.type(first!)
    if (second !== undefined) {
      await terminal.asked()
      terminal.type(second)
    }
    const { output } = await terminal.ended
    const lines = output.trim().split("\r\n")
    expect([output, lines.at(-1), await exists(topic)]).toEqual([expect.stringMatching(ending), lines[0], true])
  })

  it("a terminal that closes during a countdown changes nothing, even if the script ignores that", async () => {
    const topic = await busyTopic()
    const status = fileWith("")
    const terminal = scriptOnTerminal(`trap "" HUP; ${PROGRAM} topic delete ${topic}; echo $? > ${status}`)
    await terminal.asked(1, COUNTDOWN)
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

  it("there is no question in a background job, which the system would stop", async () => {
    const topic = await busyTopic()
    const { ended } = scriptOnTerminal(`set -m; ${PROGRAM} topic delete ${topic} & wait $!`)
    expect(await ended).toEqual({ code: 0, output: expect.not.stringContaining(QUESTION) })
    expect(await exists(topic)).toBe(false)
  })

  it("a background job does not make a change that needs a yes", async () => {
    const topic = await busyTopic()
    const file = fileWith(`topics: { ${topic}: { configs: { retention.ms: 30 } } }`)
    const { ended } = scriptOnTerminal(`set -m; ${PROGRAM} apply ${file} & wait $!`)
    expect(await ended).toEqual({ code: 1, output: expect.stringContaining("add --yes") })
    expect((await broker.adminClient.topic({ topic })).configs["retention.ms"]).not.toBe("30")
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
    await run(`topic delete ${second}`)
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

  it.each([
    ["--yes", ""],
    ["</dev/null", ""],
    ["2>/dev/null", ""],
    ["", "true"]
  ])("there is no question with '%s' and CI='%s'", async (suffix, ci) => {
    const topic = await busyTopic()
    expect(await onTerminal(`topic delete ${topic} ${suffix}`, ci).ended).toMatchObject({ code: 0 })
    expect(await exists(topic)).toBe(false)
  })

  it.each(["delete", "alter -p 2"])("topic %s changes no topic before its question", async (command) => {
    const empty = `empty-${topics++}`
    await run(`topic create ${empty} -p 1`)
    const before = await run(`topic describe ${empty}`)
    const terminal = onTerminal(`topic ${command} ${empty} ${await busyTopic()}`)
    await terminal.asked()
    terminal.type("n\n")
    expect(await terminal.ended).toEqual({ code: 1, output: expect.stringContaining("Cancelled") })
    expect(await run(`topic describe ${empty}`)).toEqual(before)
  })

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

it("a script gets the plan and the warning on stderr, and continues", async () => {
  await busyTopic("scripted")
  const stderr = expect.stringMatching(/^Topic scripted will be deleted with up to 1 record.*\nwarning: /)
  expect(await run("topic delete scripted")).toEqual({ code: 0, stdout: "Topic scripted deleted.\n", stderr })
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

it("acl add warns that the topic * covers all subjects", async () => {
  expect((await run("acl add eve read --topic *")).stderr).toContain(
    "warning: An ACL for the topic * also covers all subjects"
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
    expect((await run("topic delete-records log --all")).stderr).toContain("warning: This change empties topic log")
    expect(await broker.topic("log").records()).toEqual([])
  })
})
