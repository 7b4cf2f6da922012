/** The commands with the permissions that docs/reference/mirror.md lists, and a different user on each side. */

import { mkdtempSync, rmSync, writeFileSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { groupOffsets, setGroupOffsets } from "@chronik-effect/client/admin/GroupAdmin.ts"
import { addPartitions } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { makeKafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { Effect, Exit, Scope } from "effect"
import { expect, onTestFinished, test } from "vitest"
import { commandLine } from "../../../../test/support/CommandLine.ts"
import { deleteRecords } from "../../../../test/support/DeleteRecords.ts"
import { parse } from "../../../cli/src/args/Command.ts"
import { ROOT } from "../../../cli/src/Commands.ts"
import { followersOf } from "../../../cli/src/commands/mirror/MirrorFollowers.ts"
import { SELECTION_KEY, selectionOf } from "../../../cli/src/commands/mirror/MirrorSelection.ts"
import { clientConfigOf } from "../../../cli/src/connect/ClientAccess.ts"
import { syncTopics } from "../../src/mirror/topics/Topics.ts"
import { expectSame, write } from "./Commands.ts"
import { run, startPair } from "./Pair.ts"

const SOURCE = [
  "read,describe-configs --topic *",
  "describe,describe-configs --group *",
  "describe,describe-configs --cluster"
]
const TARGET = [
  "create,read,write,delete,alter,alter-configs --topic *",
  "read,alter-configs --group *",
  "alter,alter-configs --cluster"
]

const secured = (user: string) => ({
  schemaRegistry: true,
  users: { admin: "secret", [user]: "secret" },
  config: { "authorizer.class.name": "standard", "super.users": "User:admin" }
})

test("the documented permissions suffice, and a cutover obeys the mirror's choices", async () => {
  await using pair = await startPair({
    source: { ...secured("reader"), topics: [{ name: "t", partitions: 1 }] },
    target: secured("mover")
  })
  const { source, target } = pair
  const [directory, scope] = [mkdtempSync(join(tmpdir(), "mirror-")), Scope.makeUnsafe()]
  onTestFinished(() => rmSync(directory, { recursive: true }))
  onTestFinished(() => run(Scope.close(scope, Exit.void)))
  const file = (name: string, text: string) => {
    writeFileSync(join(directory, name), text)
    return join(directory, name)
  }
  const password = file("password", "secret")
  const login = ({ bootstrap }: typeof source, user: string) => [
    "-b",
    bootstrap,
    "--user",
    user,
    "--password-file",
    password
  ]
  const connect = ({ bootstrap }: typeof source, user: string) =>
    run(Scope.provide(makeKafkaClient({ bootstrap, login: { user, password: "secret" } }), scope))
  const admin = async (broker: typeof source, line: string, ...rest: Array<string>) => {
    const { code, stdout, stderr } = await commandLine(...line.split(" "), ...rest, ...login(broker, "admin"))
    expect(code, stderr).toBe(0)
    return stdout
  }
  for (const grant of SOURCE) await admin(source, `acl add reader ${grant}`)
  for (const grant of TARGET) await admin(target, `acl add mover ${grant}`)
  await admin(source, "schema register first", file("a.avsc", '"int"'))
  await admin(source, "quota set --client-id app producer_byte_rate=1MB")
  const both = [
    "--from",
    source.bootstrap,
    "--from-user",
    "reader",
    "--from-password-file",
    password,
    ...login(target, "mover")
  ]
  expect(await commandLine("mirror", "--dry-run", ...both)).toMatchObject({
    code: 1,
    stdout: expect.stringContaining("Both clusters have a schema registry")
  })
  expect(await commandLine("mirror", "--dry-run", ...both, "--skip", "schemas")).toMatchObject({ code: 0 })
  expect(await admin(target, "topic list --json")).not.toContain("_mirror")

  const url = source.schemaRegistryUrl!.replace("//", "//reader:secret@")
  const parsed = parse(ROOT, ["mirror", ...both, "--skip", "acls", "--from-schema-registry", url])
  const mirror = await pair.open({ source: await connect(source, "reader"), target: await connect(target, "mover") })
  await run(mirror.state.set([[SELECTION_KEY, selectionOf(parsed)]]))
  const topics = await run(syncTopics(mirror))
  const followers = await run(followersOf(parsed, mirror, clientConfigOf(parsed, "from-"), false))
  expect((await run(Effect.forEach(followers, ({ sync }) => sync(topics)))).flat()).toEqual([])
  expect(pair.warnings).toContainEqual(expect.stringContaining("Credentials are not saved"))
  expect(await admin(target, "consume _mirror --from earliest")).not.toContain("secret")

  const owner = await connect(source, "admin")
  await write(source, "t", "a", "b", "c")
  await run(addPartitions(owner, "t", 2))
  await run(setGroupOffsets(owner, "g", [{ topic: "t", partition: 0, offset: 2 }]))
  await run(deleteRecords(owner, "t", 0, 1))
  await admin(source, "schema register last", file("b.avsc", '"long"'))
  const cutOver = (properties: string) =>
    commandLine(
      "mirror",
      "cutover",
      "--idle",
      "0",
      ...both,
      "--from-command-config",
      file("from", `basic.auth.user.info=reader:secret\n${properties}`)
    )
  // The saved URL gets no credentials, unless the file names it too.
  expect(await cutOver("")).toMatchObject({
    code: 1,
    stderr: expect.stringContaining("at the source. The schema registry requires valid credentials")
  })
  expect(await cutOver(`schema.registry.url=${source.schemaRegistryUrl}`)).toMatchObject({
    code: 0,
    stderr: expect.stringMatching(/lacks these .*: reader/)
  })
  await expectSame(pair, "t")
  expect(await run(groupOffsets(mirror.target, "g"))).toMatchObject([{ offset: 2 }])
  expect(await admin(target, "schema list")).toContain("last")
  expect(await admin(target, "quota list")).toContain("app")
  expect(await admin(target, "acl list")).not.toContain("reader")
})
