/** Every value in an advised command passes through `core/text/Command.ts`. */
import { readFileSync } from "node:fs"
import { join } from "node:path"
import { expect, it } from "vitest"
import { unquotedAdvice } from "./adviceChecks.ts"
import { inSource, PACKAGES } from "./Layers.ts"
import { listFiles, REPOSITORY } from "./Source.ts"

/** Texts that only look like a bypass, each with the reason. */
const ALLOWED: Readonly<Record<string, string>> = {
  "packages/cli/src/args/Command.ts: --◇ ◇": "Both words come from a fixed table",
  "packages/cli/src/commands/cluster/ClusterDev.ts: --apply=◇": "An argument of a child process, without a shell",
  "packages/cli/src/commands/cluster/ClusterDev.ts: --◇=◇": "An argument of a child process, without a shell",
  'packages/cli/src/commands/mirror/MirrorSelection.ts: --◇ "◇': "It repeats what the user has typed",
  "packages/cli/src/commands/run/ComposeBroker.ts: --override ◇": "It names a place in a Compose file",
  "packages/cli/src/process/HeapSize.ts: --max-old-space-size=◇": "An argument of the process itself, without a shell",
  "packages/cli/src/process/HeapSize.ts: --max-semi-space-size=◇": "An argument of the process itself, without a shell",
  'packages/cli/src/render/help.ts: "chronik-effect help ◇': "The words are names of commands"
}

it("builds every advised command with command(), localCommand() or flagText()", () => {
  const found = listFiles(...PACKAGES.map(inSource)).flatMap((path) =>
    unquotedAdvice(path, readFileSync(join(REPOSITORY, path), "utf8"))
  )
  expect(found.map((one) => one.replace(/:\d+/, ""))).toEqual(Object.keys(ALLOWED))
})

/** The cases write `#{` for the start of an interpolation. */
const bypassesIn = (code: string): ReadonlyArray<string> => unquotedAdvice("Case.tsx", code.replaceAll("#{", "${"))

it.each([
  '`Run "group discard #{group} --all".`',
  "`Run \"group discard '#{group}' --all\".`",
  '`Run: chronik-effect group delete "#{group}"`',
  '`Run "chronik-effect #{words}".`',
  "`To see it, run consume #{topic}.`",
  "`Use group delete #{group} to free it.`",
  "`user add #{printable(name)}`",
  "`#{program} topic delete #{topic}`",
  '`Run "cluster reset-partition ` + `#{topic}".`',
  '"chronik-effect user add " + name',
  '["group", "delete", group].join(" ")',
  '`Run "group #{isDead ? "discard" : "redrive"} #{group}".`',
  "`Pass --skip-group #{group}.`",
  "`Pass --topic=#{topic}.`",
  'topics.join(" --topic ")',
  "`chmod 700 #{path}`",
  "`kafka-topics.sh --delete #{topic}`",
  "command(`consume #{topic}`)",
  '`#{command("group discard", group)} --all`',
  "<code>chronik-effect group delete {group}</code>"
])("detects %s", (code) => expect(bypassesIn(code)).toHaveLength(1))

it.each([
  '`Run "#{command("group discard", group, { "--all": true })}".`',
  '`Run "cluster status" on node #{node}.`',
  "`The group #{group} reads the topic #{topic}.`",
  "`Cannot use the --data-dir #{directory}.`"
])("accepts %s", (code) => expect(bypassesIn(code)).toEqual([]))
