/** `cli/test/commands/Advice.test.ts` passes such commands through real shells. */
import { expect, it } from "vitest"
import { command, commandIn, flagText, nameOr } from "../../src/text/Command.ts"

it.each([
  ["a.b/c-d=1", "a.b/c-d=1", "a.b/c-d=1"],
  ["", "''", '""'],
  ["=a", "'=a'", "=a"],
  ["a b", "'a b'", '"a b"'],
  ["; a", "'; a'", '"; a"'],
  ["a;", "'a;'", '"a;"'],
  ["St. John  x", "'St.'' John '' x'", '"St. John  x"'],
  ["it's", "'it'\\''s'", '"it\'s"'],
  ["$(a)!", "\\$'(a)'\\!", "NAME"],
  ['"', '\\"', "NAME"],
  ["%a%", "%a%", "NAME"],
  ["C:\\a b\\\\", "'C:'\\\\'a b'\\\\\\\\", '"C:\\a b\\\\\\\\"'],
  ["a\n", "NAME", "NAME"],
  ["a\u202e", "NAME", "NAME"]
])("writes %j as one word for each shell", (value, posix, windows) => {
  expect([command("x", value), commandIn("windows", "x", value)]).toEqual([`x ${posix}`, `x ${windows}`])
})

it("repeats a flag for a list, leaves out absent ones, and names a placeholder after its flag", () => {
  const flags = {
    "--topic": ["a", "-b", "c-"],
    "-n": -1,
    "--yes": true,
    "--no": false,
    "--user": undefined,
    "--dead-letter": "\n"
  }
  expect(flagText(flags)).toBe("--topic a --topic=-b --topic c- -n -1 --yes --dead-letter LETTER")
})

it.each([
  ["a-b", "x 1 a-b 'quoted' --all"],
  ["-a", "x --all -- 1 -a 'quoted'"],
  ["–a b", "x --all -- 1 '–a b' 'quoted'"]
])("keeps the argument %s from being read as a flag", (name, line) => {
  expect(command("x", 1, name, undefined, { quotedUnsafe: "'quoted'" }, { "--all": true })).toBe(line)
})

it("shows a name only if a message can show all of it", () => {
  expect(["a".repeat(513), "a\n", "a b"].map((name) => nameOr(name, "GROUP"))).toEqual(["GROUP", "GROUP", "a b"])
})
