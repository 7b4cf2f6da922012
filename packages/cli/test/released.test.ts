/**
 * Names that programs and scripts rely on. `released.txt` only grows: `REWRITE=1` adds new names and removes none.
 */
import { readFileSync, writeFileSync } from "node:fs"
import { BROKER_CONFIGS } from "@chronik-effect/core/config/BrokerConfigDefinitions.ts"
import { TOPIC_CONFIGS } from "@chronik-effect/core/config/TopicConfig.ts"
import { expect, it } from "vitest"
import * as admin from "../src/admin/index.ts"
import { CALLS } from "../src/admin/promises.ts"
import type { Command } from "../src/args/Command.ts"
import { ROOT } from "../src/Commands.ts"
import * as layers from "../src/index.ts"
import * as testing from "../src/testing.ts"

const FILE = new URL("./released.txt", import.meta.url)

const wordsOf = ({ flags, subcommands = [] }: Command, path: string): ReadonlyArray<string> => [
  path,
  ...flags.flatMap(({ name, alias }) => [`${path} --${name}`, ...(alias === undefined ? [] : [`${path} -${alias}`])]),
  ...subcommands.flatMap((command) => wordsOf(command, `${path} ${command.name}`))
]

const named = (kind: string, names: Iterable<string>) => [...names].map((name) => `${kind} ${name}`)

it("each command, flag, config and export that was released is still there", () => {
  const offered = new Set([
    ...wordsOf(ROOT, "$"),
    ...named("broker", BROKER_CONFIGS.keys()),
    ...named("topic", TOPIC_CONFIGS.keys()),
    ...named("export", Object.keys(layers)),
    ...named("export testing", Object.keys(testing)),
    ...named("export admin", Object.keys(admin)),
    ...named("admin", Object.keys(CALLS))
  ])
  const released = readFileSync(FILE, "utf8")
    .split(/\r?\n/)
    .filter((line) => line !== "")
  expect(released.filter((name) => !offered.has(name))).toEqual([])
  if (process.env.REWRITE === "1") writeFileSync(FILE, `${[...offered].sort().join("\n")}\n`)
})
