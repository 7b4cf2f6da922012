/** The permissions of a task are enough for it, cause no denial, and open no job of another team. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { redriveLogOf, waitTopicOf } from "@chronik-effect/client/jobs/JobTopics.ts"
import { startEmbedded } from "@chronik-effect/embedded/index.ts"
import { connectQueue } from "@chronik-effect/queue/index.ts"
import { Audit } from "@chronik-effect/server/access/Audit.ts"
import { afterEach, beforeEach, expect, it, vi } from "vitest"
import { commandLine } from "../support/CommandLine.ts"
import { wordsOf } from "../support/Shell.ts"
import { read } from "../tidy/Documents.ts"

const PASSWORD = "correct-horse"

let directory: string
let broker: Awaited<ReturnType<typeof startEmbedded>>

beforeEach(async () => {
  directory = mkdtempSync(join(tmpdir(), "chronik-tasks-"))
  writeFileSync(join(directory, "password"), PASSWORD)
  broker = await startEmbedded({
    users: Object.fromEntries(["root", "send", "work", "redrive", "hr", "web"].map((user) => [user, PASSWORD])),
    config: { "authorizer.class.name": "standard", "super.users": "User:root" }
  })
})
afterEach(async () => {
  vi.restoreAllMocks()
  await broker.close()
  rmSync(directory, { recursive: true, force: true })
})

/** A real shell splits every line that has more than plain words and simple quotes. */
const split = (line: string): ReadonlyArray<string> =>
  /^(([\w.,:=-]+|'[^' ]+')( |$))+$/.test(line) ? line.replaceAll("'", "").trim().split(" ") : wordsOf(line)

function as(user: string, line: string) {
  const words = split(line)
  return commandLine(...words, "-b", broker.bootstrap, "--user", user, "--password-file", join(directory, "password"))
}

async function succeeds(user: string, line: string): Promise<string> {
  const { code, stdout, stderr } = await as(user, line)
  expect(code, `${line}: ${stderr}`).toBe(0)
  return stdout
}

const root = (line: string) => succeeds("root", line)
const queueOf = (username: string) =>
  connectQueue({ brokers: [broker.bootstrap], sasl: { username, password: PASSWORD } })
const messageOf = (call: Promise<unknown>) => call.then(String, ({ message }: Error) => message)
const adviceIn = (message: string) => Array.from(message.matchAll(/"chronik-effect (acl .*?)"/g), (found) => found[1]!)

/** Returns a function that lists the denials in the audit log, and the process warnings, from now on. */
function watchComplaints() {
  const denials = vi.spyOn(Audit.prototype, "logDenial")
  const warnings = vi.spyOn(process, "emitWarning")
  return () => [...denials.mock.calls, ...warnings.mock.calls].map((call) => JSON.stringify(call))
}

/** Each task has its own user. A job is delayed, retried, dead, redriven, dead again and discarded. */
async function runQueue(topic: string, options: { group?: string; deadLetter?: string }): Promise<void> {
  const complaints = watchComplaints()
  const { group = topic } = options
  const errors = new Set<string>()
  let dead = 0
  {
    await using sender = await queueOf("send")
    await using worker = await queueOf("work")
    await using operator = await queueOf("redrive")
    await sender.send(topic, "soon", { delayMs: 1 })
    await sender.send(topic, "later", { delayMs: 3_600_000 })
    await worker.work(topic, () => Promise.reject(new Error("down")), {
      ...options,
      retry: { delaysMs: [0, 1] },
      onError: ({ code, message }) => void errors.add(code === "HANDLER_FAILED" ? code : message),
      onDead: () => void dead++
    })
    await expect.poll(() => dead).toBe(1)
    const jobs = async () => JSON.parse(await succeeds("redrive", `group jobs '${group}' --json`))
    await expect.poll(jobs).toMatchObject({
      waiting: { count: 1 },
      dead: { count: 1 },
      findings: [{ reason: { _tag: "job-topics-may-be-hidden" } }]
    })
    expect(await operator.redrive(group)).toMatchObject({ redriven: 1 })
    await expect.poll(() => dead).toBe(2)
    await succeeds("redrive", `group discard '${group}' --all --yes`)
    expect(await jobs()).toMatchObject({ dead: { count: 0 } })
  }
  expect([...errors, ...complaints()]).toEqual(["HANDLER_FAILED"])
  // Without their permissions, moves and redrives would quietly do without transactions.
  const transactions = await root("transaction list")
  for (const id of [waitTopicOf(topic), redriveLogOf(group)]) expect(transactions).toContain(id)
}

const LONG = "x".repeat(240)

it.each([
  ["whole names", "hr.jobs", "--group hr.mail", "hr.jobs", { group: "hr.mail" }],
  ["the default group", "hr.jobs", "", "hr.jobs", {}],
  ["prefixes", "hr.*", "--group 'staff-*'", "hr.jobs", { group: "staff-Mail Room" }],
  ["a topic prefix", "hr.*", "--group mail", "hr.jobs", { group: "mail" }],
  ["names that are cut", LONG, "--group 'Mail Room'", LONG, { group: "Mail Room" }],
  ["a chosen dead-letter topic", "hr.jobs", "--dead-letter dlq.own", "hr.jobs", { deadLetter: "dlq.own" }]
])("the queue's tasks are enough, with %s", async (_, topics, flags, topic, options) => {
  await root(`acl add send send --topic '${topics}'`)
  for (const task of ["work", "redrive"]) await root(`acl add ${task} ${task} --topic '${topics}' ${flags}`)
  await runQueue(topic, options)
  expect(await root("doctor")).not.toMatch(/ACL/)
  expect((await as("send", `consume ${waitTopicOf(topic)}`)).stderr).toContain('lacks the permission "read"')
})

it("one advised command is enough for each task", async () => {
  await using sender = await queueOf("send")
  await using worker = await queueOf("work")
  const advice = [
    await messageOf(sender.send("jobs", "a", { delayMs: 1 })),
    await messageOf(worker.work("jobs", () => {}, { group: "mail" })),
    (await as("redrive", "group redrive mail")).stderr
  ].flatMap(adviceIn)
  expect(advice).toEqual([
    "acl add User:send send --topic jobs",
    "acl add User:work work --topic jobs --group mail",
    "acl add User:redrive redrive --topic TOPIC --group mail"
  ])
  for (const line of advice) await root(line.replace("TOPIC", "jobs"))
  await runQueue("jobs", { group: "mail" })

  await root("acl add hr consume --topic jobs --group mail")
  expect(adviceIn((await as("hr", "group discard mail --all")).stderr)).toEqual([
    "acl add User:hr redrive --topic jobs --group mail"
  ])
  const toList = adviceIn((await as("hr", "group jobs mail")).stderr)
  expect(toList.join()).not.toMatch(/write|create|alter/)
  for (const line of toList) await root(line)
  await succeeds("hr", "group jobs mail")
})

it("each error and warning of a worker advises its task, and no wider grant", async () => {
  await root("topic create jobs --config retention.unfinished=keep")
  await root("acl add work consume --topic jobs --group mail")
  await using worker = await queueOf("work")
  const advice: Array<Array<string>> = []
  const onError = ({ message }: Error) => void advice.push(adviceIn(message))
  for (const options of [{}, { deadLetter: false }, { deadLetter: false, configureGroup: false }])
    await worker.work("jobs", () => {}, { ...options, group: "mail", retry: { attempts: 2 }, onError }).catch(onError)
  expect(advice).toEqual(Array(3).fill(["acl add User:work work --topic jobs --group mail"]))
})

it("a queue on an operator's topic causes no denial with the permissions of a producer and a consumer", async () => {
  await root("topic create jobs --config retention.unfinished=keep")
  await root("config alter group mail --set share.auto.offset.reset=earliest")
  await root("acl add send send --topic jobs")
  await root("acl add work consume --topic jobs --group mail")
  const denials = vi.spyOn(Audit.prototype, "logDenial")
  await using sender = await queueOf("send")
  await using worker = await queueOf("work")
  const done = Promise.withResolvers()
  await sender.send("jobs", "a")
  await worker.work("jobs", done.resolve, { group: "mail", configureGroup: false, deadLetter: false })
  await done.promise
  await succeeds("work", "group describe mail")
  expect(denials.mock.calls).toEqual([])
})

const listed = async (line = "acl list"): Promise<ReadonlyArray<string>> =>
  JSON.parse(await root(`${line} --json`)).map(
    (acl: Record<string, string>) => `${acl.operation} ${acl.resourceType} ${acl.resourceName}`
  )

it("grants a producer and a consumer what Kafka's tool does", async () => {
  expect(await listed("acl add hr produce,consume --topic a --group b --transactional-id c")).toEqual([
    "create topic a",
    "write topic a",
    "write transactional-id c",
    "read topic a",
    "read group b"
  ])
})

it("applies an operation to the copies too, and removes what it has added but no denial", async () => {
  const words = "hr delete,send,work,redrive --topic 'hr.*' --group 'hr.*'"
  const added = await listed(`acl add ${words}`)
  expect(added).toContain("delete topic dlq.hr.")
  expect(added.filter((acl) => !acl.endsWith("hr."))).toEqual([])
  await root("acl add hr delete --topic 'hr.*' --deny --yes")
  await root(`acl remove ${words} --yes`)
  expect(await listed()).toEqual(["delete topic hr."])
})

it.each([
  ["work --group mail", "needs --topic"],
  ["work --topic 'hr.*' --group '*'", "the jobs of every topic"],
  ["redrive --topic 'hr.*' --group 'hr:*'", "no prefix fits exactly"],
  [`send --topic '${LONG}*'`, "no prefix fits exactly"],
  ["work --topic jobs --deny", "Deny an operation instead"],
  ["send --topic jobs --group mail", "None of these tasks uses the group mail"],
  ["read --topic jobs --dead-letter dlq.own", "--dead-letter needs the task"],
  ["worker --topic jobs", "also take the tasks produce, consume, send, work, redrive"]
])("rejects acl add hr %s", async (words, reason) => {
  expect(await as("root", `acl add hr ${words}`)).toMatchObject({ code: 2, stderr: expect.stringContaining(reason) })
  expect(await listed()).toEqual([])
})

it.each([
  "send --topic 'orders-*'",
  "work --topic 'orders.*'",
  "work --topic 'q*'",
  "redrive --topic own --dead-letter 'dlq.*'"
])("rejects %s, which would cover the copies of the topic orders", async (words) => {
  await root("acl add hr send,work --topic orders")
  expect(await as("root", `acl add web ${words}`)).toMatchObject({
    code: 2,
    stderr: expect.stringContaining("has jobs of orders, which User:web may not read")
  })
  expect(await listed("acl list web")).toEqual([])
  await root(`acl add hr ${words}`)
})

it("warns if an earlier prefix covers a new queue, and if a removal misses a part of a task", async () => {
  await root("acl add web work --topic 'orders-*'")
  expect(await as("root", "acl add hr work --topic orders --group mail")).toMatchObject({
    code: 0,
    stderr: expect.stringContaining("User:web may not read the topic orders")
  })
  expect(await as("root", "acl remove hr work --topic orders")).toMatchObject({
    code: 1,
    stderr: expect.stringContaining("Some ACLs of these tasks do not exist")
  })
  expect((await as("root", "acl remove hr work --topic orders --yes")).stderr).toMatch(
    /shows what remains.*Tasks share permissions/s
  )
})

it("advises the dead-letter topic in the group's configs", async () => {
  await root("config alter group jobs --set errors.deadletterqueue.topic.name=dlq.own")
  await root("acl add work work,redrive --topic jobs")
  await using queue = await queueOf("work")
  const messages: Array<string> = []
  await queue.work("jobs", () => {}, { onError: ({ message }) => void messages.push(message) })
  messages.push(await messageOf(queue.redrive("jobs")))
  expect(messages.flatMap(adviceIn)).toEqual(
    ["work", "redrive"].map((task) => `acl add User:work ${task} --topic jobs --group jobs --dead-letter dlq.own`)
  )
  expect((await as("work", "group jobs jobs")).stderr).toContain("read --topic dlq.own")
})

const exposures = async (user = "root") =>
  JSON.parse(await succeeds(user, "doctor --json")).filter(
    ({ reason }: { reason: { _tag: string } }) => reason._tag === "jobs-exposed"
  )

it("doctor warns of the common prefix until the commands of the upgrade notes have narrowed it", async () => {
  for (const team of ["hr", "web"]) {
    await root(`acl add ${team} all --topic '${team}.*' --group '${team}.*'`)
    await root(`acl add ${team} all --topic 'queue.*' --topic 'dlq.*' --group 'queue.*' --transactional-id 'queue.*'`)
  }
  await using queue = await queueOf("hr")
  const done = Promise.withResolvers()
  await queue.send("hr.jobs", "a")
  await queue.work("hr.jobs", done.resolve, { deadLetter: "dlq.hr.chosen" })
  await done.promise
  const exposed = (copy: string, pattern: string) => ({
    level: "warning",
    reason: { principal: "User:web", topic: "hr.jobs", copy, acl: { pattern } }
  })
  const found = await exposures()
  expect(found).toMatchObject([exposed("dlq.hr.chosen", "dlq.*"), exposed(waitTopicOf("hr.jobs"), "queue.*")])
  expect(adviceIn(found[1].text).at(-1)).toBe(
    "acl remove User:web --topic 'queue.*' --group 'queue.*' --transactional-id 'queue.*'"
  )
  expect(await exposures("web")).toEqual([])
  await root("acl add work describe,describe-configs --cluster")
  for (const user of ["web", "work"]) expect(await succeeds(user, "doctor")).toContain("were not checked in full")

  const notes = read("docs/reference/upgrades.md").match(/(?<=^npx chronik-effect )acl .*/gm)!
  for (const team of ["hr", "web"]) for (const line of notes) await root(`${line.replaceAll("hr", team)} --yes`)
  expect(await exposures()).toEqual([])
  expect((await listed("acl list web")).filter((acl) => !acl.endsWith("web."))).toEqual([])
  await queue.send("hr.jobs", "a", { delayMs: 1 })
})

it("removes a task only from the given host, or else from all hosts", async () => {
  const words = "hr consume --topic a --yes"
  for (const host of ["10.0.0.1", "10.0.0.2"]) await root(`acl add ${words} --host ${host}`)
  await root(`acl remove ${words} --host 10.0.0.1`)
  expect(JSON.parse(await root("acl list --json"))).toMatchObject([{ host: "10.0.0.2" }])
  await root(`acl remove ${words}`)
  expect(await listed()).toEqual([])
})

const teamOf = (user: string, prefix: string) => `${user} all,send,work,redrive --topic '${prefix}' --group '${prefix}'`

it.each(["hr-eu.*", "hr*", "hr-eu.shop.*"])("gives a second team the prefix %s only with --yes", async (prefix) => {
  for (let run = 0; run < 2; run++) await root(`acl add ${teamOf("hr", "hr-eu.*")}`)
  const overlap = `User:hr has "all" on the topics hr-eu.*, which overlap with ${prefix}.`
  const line = `acl add ${teamOf("web", prefix)}`
  expect(await as("root", line)).toMatchObject({ code: 2, stderr: expect.stringContaining(overlap) })
  expect(await listed("acl list web")).toEqual([])
  await root(`acl add ${teamOf("send", "hr.*")}`)
  await root("acl add work work --topic 'hr-eu.*'")
  expect(await as("root", `${line} --yes`)).toMatchObject({ code: 0, stderr: expect.stringContaining("overlap") })
})

it("rejects a task whose group has the dead letters of another team, and doctor finds one that came first", async () => {
  const [hr, web] = ["hr work --topic hr.jobs --group mail", "web redrive --topic web.jobs --group mail"]
  await root(`acl add ${hr}`)
  expect(await as("root", `acl add ${web}`)).toMatchObject({
    code: 2,
    stderr: expect.stringContaining("dlq.mail also has jobs of hr.jobs, which User:web may not read")
  })
  await root("acl remove hr --yes")
  await root(`acl add ${web}`)
  expect((await as("root", `acl add ${hr}`)).stderr).toContain("Give each team its own group")
  expect(await exposures()).toMatchObject([{ reason: { principal: "User:web", copy: "dlq.mail" } }])
})

it.each([
  ["hr.*", "queue.wait.hr.*"],
  ["hr.jobs", waitTopicOf("hr.jobs")]
])("asks if a user loses the topics %s, but keeps their copies", async (names, copy) => {
  const kept = `User:web can still read copies of these topics' jobs, such as those in ${copy}.`
  await root(`acl add ${teamOf("web", names)}`)
  expect((await as("root", "acl remove web --dry-run")).stderr).not.toContain("can still read")
  expect(await as("root", `acl remove web --topic '${names}' --group '${names}'`)).toMatchObject({
    code: 1,
    stderr: expect.stringContaining(kept)
  })
  await root(`acl remove ${teamOf("web", names)} --yes`)
  expect(await listed()).toEqual([])
})

it("doctor advises a team no permission on the cluster", async () => {
  await root(`acl add ${teamOf("hr", "hr.*")}`)
  const report = await succeeds("hr", "doctor")
  expect(report).toContain("The disks and replicas were not checked")
  expect(report).not.toContain("acl add")
})

it("doctor's advice extends the denial of a topic to its copy", async () => {
  await root("acl add hr send --topic jobs")
  await root("acl add web read --topic '*' --yes")
  await root("acl add web read --topic jobs --deny")
  const [{ text }] = await exposures()
  for (const line of adviceIn(text)) await root(line)
  expect((await as("root", `acl test web read --topic ${waitTopicOf("jobs")}`)).stdout).toContain("an ACL denies read")
})

it("doctor says that hidden groups limit its check of the ACLs", async () => {
  await root("acl add web describe,describe-configs --cluster --topic '*' --yes")
  expect(await succeeds("web", "doctor")).toContain("were not checked in full")
  await root("acl add web describe --group '*'")
  expect(await succeeds("web", "doctor")).not.toContain("were not checked in full")
})
