/** Follows the advice of the mirror's messages and of its manual, where no other test does. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { deleteOffsets, groupOffsets, setGroupOffsets } from "@chronik-effect/client/admin/GroupAdmin.ts"
import { setShareOffsets } from "@chronik-effect/client/admin/ShareGroupAdmin.ts"
import { expect, it, onTestFinished } from "vitest"
import { commandLine } from "../../../../test/support/CommandLine.ts"
import { DEAD_LETTER_TOPIC, ownConfigs } from "../../src/backup/ShareGroupConfigs.ts"
import { contents, expectSame, write } from "./Commands.ts"
import { fails, operatorOf, paste, succeeds } from "./Operator.ts"
import { type Pair, run, startPair } from "./Pair.ts"

const MANUAL = readFileSync(join(import.meta.dirname, "../../../../docs/mirror.md"), "utf8")
const CLOSED = { "authorizer.class.name": "standard", "super.users": "User:ANONYMOUS" }
const OPENED = { "authorizer.class.name": "standard", "allow.everyone.if.no.acl.found": true }

const blockOf = ({ source, target }: Pair, words: string): string =>
  MANUAL.split(/```(?:sh)?\n/)
    .find((block) => block.startsWith(`npx chronik-effect ${words}`))!
    .replaceAll("$SOURCE", source.bootstrap)
    .replaceAll("$TARGET", target.bootstrap)

function scratch(): string {
  const directory = mkdtempSync(join(tmpdir(), "mirror-"))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  return directory
}

async function start(sourceConfig = {}, targetConfig = {}) {
  const pair = await startPair({
    source: { topics: ["orders"], config: sourceConfig },
    target: { config: targetConfig }
  })
  onTestFinished(pair.close)
  await write(pair.source, "orders", "a", "b")
  const [clients, operator] = [await pair.open(), operatorOf(pair)]
  type Side = "source" | "target"
  return {
    ...operator,
    pair,
    clients,
    differences: async (...flags: Array<string>) => (await operator.plan(...flags)).differences.join("\n"),
    commit: (side: Side, group: string, offset: number, topic = "orders") =>
      run(setGroupOffsets(clients[side], group, [{ topic, partition: 0, offset }])),
    offsets: async (side: Side, group: string) =>
      (await run(groupOffsets(clients[side], group))).map(({ offset }) => offset)
  }
}

it("deletes nothing on the way back until a restore has succeeded", async () => {
  const { pair, mirror, cutover, commit, offsets, atSource } = await start()
  const directory = scratch()
  await atSource("topic alter orders --config retention.ms=86400000")
  await mirror()
  await succeeds(cutover())
  await pair.target.produce("orders", { value: "expired", timestamp: 1_000 })
  await commit("target", "billing", 2)
  const [script, before] = [blockOf(pair, "backup"), await contents(pair.source, "orders")]
  expect(await fails(paste(script, directory))).toContain("--config retention.ms=-1")
  expect(await contents(pair.source, "orders")).toEqual(before)
  await succeeds(
    paste(script.replace(/.*\n/, "").replaceAll("restore ", "restore --config retention.ms=-1 "), directory)
  )
  await expectSame(pair, "orders")
  expect(await atSource("topic list")).not.toContain("trial")
  await expect.poll(() => offsets("source", "billing")).toEqual([2])
})

it("deletes nothing on the way back until the fence is lifted", async () => {
  const { pair, mirror, cutover, plan } = await start(OPENED)
  const [directory, script, before] = [scratch(), blockOf(pair, "backup"), await contents(pair.source, "orders")]
  await mirror()
  await succeeds(paste((await plan()).fence.add.join("\n")))
  await succeeds(cutover())
  await write(pair.target, "orders", "c")
  const message = await fails(paste(script, directory))
  expect(await contents(pair.source, "orders")).toEqual(before)
  expect(message).toMatch(/needs write on topic orders.*mirror --dry-run/s)
  await succeeds(paste((await plan()).fence.liftExisting.join("\n")))
  await succeeds(paste(script.replace(/.*\n/, ""), directory))
  await expectSame(pair, "orders")
})

it.for([
  ["together", "dlq.jobs-trial", ["--topic orders=orders-trial --topic dlq.jobs=dlq.jobs-trial"]],
  ["apart", "dlq.jobs", ["--topic orders=orders-trial", "--topic dlq.jobs=dlq.jobs-trial --skip-groups"]]
] as const)(
  "tries a job topic and its dead letters %s on the way back, and the group gets %s",
  async ([, name, trials]) => {
    const { pair, clients, mirror, cutover, atSource, atTarget } = await start()
    const directory = scratch()
    await mirror()
    await succeeds(cutover())
    await atTarget("topic create dlq.jobs --config errors.deadletterqueue.group.enable=true")
    await write(pair.target, "dlq.jobs", "dead")
    await run(setShareOffsets(clients.target, "jobs", [{ topic: "orders", partition: 0, offset: 2 }]))
    await atTarget(`config alter group jobs --set ${DEAD_LETTER_TOPIC}=dlq.jobs`)
    await atTarget(`backup ${directory} --topic orders --topic dlq.jobs`)
    for (const flags of trials) await atSource(`restore ${directory} ${flags}`)
    await atSource("topic delete orders dlq.jobs --if-exists --yes")
    const { stderr } = await commandLine("restore", directory, "-b", pair.source.bootstrap)
    await atSource("topic delete orders-trial dlq.jobs-trial --yes")
    await expectSame(pair, "dlq.jobs")
    expect(await run(ownConfigs(clients.source, "jobs"))).toEqual({ [DEAD_LETTER_TOPIC]: name })
    expect(stderr.includes(`keeps ${DEAD_LETTER_TOPIC}`)).toBe(name !== "dlq.jobs")
  }
)

it("checks each permission that replacing a topic needs, and writes nothing", async () => {
  const { pair, atSource } = await start(OPENED)
  const directory = scratch()
  const check = (...flags: Array<string>) =>
    commandLine("restore", directory, "--check-replace", "-b", pair.source.bootstrap, ...flags)
  await atSource(`backup ${directory}`)
  await succeeds(check("--topic", "orders=absent"))
  expect(await atSource("topic list")).not.toContain("absent")
  await atSource("acl add ANONYMOUS alter --cluster")
  await atSource("acl add other read --topic orders")
  expect(await fails(check())).toContain("needs read, write, delete, describe-configs, alter-configs, create on")
  await atSource("acl add ANONYMOUS read,write,delete,alter-configs --topic orders")
  expect(await fails(check())).toContain("needs create on")
  await atSource("acl add ANONYMOUS create --cluster")
  await succeeds(check())
})

it("revives no deleted key on the way back, and keeps the timestamps of a LogAppendTime topic", async () => {
  const { pair, mirror, cutover, atSource, atTarget } = await start()
  await atSource("topic alter orders --config message.timestamp.type=LogAppendTime")
  await pair.source.produce("orders", { key: "alice", value: "address" })
  await mirror()
  await succeeds(cutover())
  await pair.target.produce("orders", { key: "alice", value: null })
  await pair.target.produce("orders", { key: "bob", value: "address" })
  // This leaves what compaction would: neither the value nor its tombstone.
  await atTarget("topic delete-records orders --before-offset 4 --yes")
  await succeeds(paste(blockOf(pair, "backup"), scratch()))
  const print = "consume orders --format %k:%T,"
  expect(await atSource(print)).toMatch(/^bob:\d+,$/)
  expect(await atSource(print)).toBe(await atTarget(print))
})

it("opens a copy without its source", async () => {
  const { pair, mirror } = await start()
  await mirror()
  await succeeds(paste(blockOf(pair, "topic alter").replace("emails", "orders")))
  await write(pair.target, "orders", "c")
})

it("keeps one group that is ahead, and takes the source's offsets for another", async () => {
  const { pair, clients, both, mirror, cutover, commit, offsets } = await start()
  await mirror()
  await write(pair.target, "own", "a")
  await commit("target", "trial", 1, "own")
  for (const group of ["Ann's app", "trial"])
    await Promise.all([commit("source", group, 1), commit("target", group, 2)])
  const message = await fails(cutover())
  expect(message).toContain("--delete-offsets")
  await run(deleteOffsets(clients.target, "trial", "orders", [0]))
  await succeeds(
    paste(`chronik-effect mirror cutover ${both.join(" ")} --idle 0 ${/--skip-group \S*Ann[^.]*/.exec(message)}`)
  )
  expect([await offsets("target", "Ann's app"), await offsets("target", "trial")]).toEqual([[2], [1, 1]])
})

it("raises a copied quota for the mirror, and creates a missing user", async () => {
  const { pair, atSource, atTarget, differences } = await start()
  const file = join(scratch(), "password")
  writeFileSync(file, "secret")
  const addUser = `user add ann --new-password-file ${file}`
  await atSource("quota set --for-user ANONYMOUS producer_byte_rate=1MB consumer_byte_rate=2MB")
  await atSource(addUser)
  const before = await differences()
  expect(before).toContain("user add NAME")
  await succeeds(paste(`chronik-effect ${/quota set[^"]*/.exec(before)} -b ${pair.target.bootstrap}`))
  await atTarget(addUser)
  expect(await differences()).not.toMatch(/throttle|user add/)
})

it("undoes a copied denial for good, and keeps the permission", async () => {
  const { pair, atSource, atTarget, mirror, cutover, differences } = await start(CLOSED, CLOSED)
  for (const flag of ["", " --deny"]) await atSource(`acl add app write --topic orders${flag}`)
  const command = /acl remove[^"]*/.exec(await differences())
  await mirror()
  await succeeds(cutover())
  await atTarget(`${command} app write --topic orders`)
  await write(pair.source, "later", "a")
  await succeeds(cutover())
  await atTarget("acl test app write --topic orders")
})

it("gets the permissions that the plan asks for", async () => {
  const { atSource, plan, differences } = await start(OPENED, CLOSED)
  await atSource("acl add ANONYMOUS describe --topic orders")
  for (const [named, operation] of [
    ["DescribeConfigs", "describe-configs"],
    ["Read", "read"]
  ]) {
    expect((await plan()).problems.join()).toContain(`needs ${named}`)
    await atSource(`acl add ANONYMOUS ${operation} --topic orders`)
  }
  expect((await plan()).problems).toEqual([])
  await atSource("acl add ANONYMOUS alter --cluster")
  expect(await differences()).toContain("Allow describe-configs on that cluster, or pass --skip quotas")
  expect(await differences("--skip", "quotas")).not.toContain("quotas")
  await atSource("acl add ANONYMOUS describe-configs --cluster")
  expect(await differences()).not.toContain("quotas")
})

it("skips ACLs that would lock out the mirror, and deletes a topic that is in the way", async () => {
  const { pair, atSource, atTarget, plan } = await start(CLOSED, OPENED)
  await atSource("acl add app read --topic orders")
  await write(pair.target, "orders", "own")
  expect((await plan()).problems.join()).toMatch(/delete it there.*--skip-topic orders.*--skip acls/)
  expect((await plan("--skip-topic", "orders")).problems).toEqual([])
  await atTarget("topic delete orders --yes")
  expect((await plan("--skip", "acls")).problems).toEqual([])
})

it("replaces a misspelled group", async () => {
  const { mirror, cutover, commit, offsets } = await start()
  await mirror()
  await commit("source", "billing", 1)
  expect(await fails(cutover("--group", "biling"))).toContain("--skip-group biling, and --group with the right name")
  await succeeds(cutover("--group", "biling", "--skip-group", "biling", "--group", "billing"))
  expect(await offsets("target", "billing")).toEqual([1])
})

it("produces late records again", async () => {
  const { pair, mirror, cutover } = await start()
  await mirror()
  await succeeds(cutover())
  await write(pair.source, "orders", "late")
  expect(await fails(cutover())).toContain("partition 0 from offset 2")
  await succeeds(paste(blockOf(pair, "consume orders -b $SOURCE").replace("--from 3", "--from 2")))
  await expectSame(pair, "orders")
})

it("starts again after its state was deleted", async () => {
  const { pair, mirror, cutover, atTarget } = await start()
  await mirror()
  const { state } = await pair.open()
  await atTarget("topic delete _mirror --yes")
  await write(pair.source, "orders", "c")
  await expect(run(state.refresh)).rejects.toThrow("start the mirror again")
  await mirror()
  await succeeds(cutover())
  await expectSame(pair, "orders")
})

it("sets another value for a group config that the target rejects", async () => {
  const { clients, mirror, cutover, atSource, atTarget } = await start(
    { "group.share.max.record.lock.duration.ms": 3_600_000 },
    { "group.share.max.record.lock.duration.ms": 60_000 }
  )
  await run(setShareOffsets(clients.source, "jobs", [{ topic: "orders", partition: 0, offset: 2 }]))
  await mirror()
  await atSource("config alter group jobs --set share.record.lock.duration.ms=90000")
  expect(await fails(cutover())).toContain("config alter group")
  await atTarget("config alter group jobs --set share.record.lock.duration.ms=60000")
  await succeeds(cutover())
})

it("allows what the mirror needs to see all groups", async () => {
  const { atSource, differences, commit } = await start(OPENED, CLOSED)
  await commit("source", "billing", 1)
  await atSource("acl add ANONYMOUS all --cluster")
  await atSource("acl add ANONYMOUS describe --cluster --deny")
  await atSource("acl add ANONYMOUS describe --group hidden --deny")
  const advice = [/Describe on the cluster/, /Allow describe on that/]
  for (const one of advice) expect(await differences()).toMatch(one)
  await atSource("acl remove ANONYMOUS describe --cluster --deny")
  for (const one of advice) expect(await differences()).not.toMatch(one)
})

it("skips the ACLs and schemas that cannot be copied", async () => {
  const { pair, plan } = await start({}, CLOSED)
  await write(pair.source, "_schemas", "a")
  for (const kind of ["acls", "schemas"]) {
    expect(JSON.stringify(await plan())).toContain(`--skip ${kind}`)
    expect(JSON.stringify(await plan("--skip", kind))).not.toContain(`--skip ${kind}`)
  }
})
