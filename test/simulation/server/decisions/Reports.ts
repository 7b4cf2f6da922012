/** Decisions that are reports. After a failed call, a report must say all that the clean one says, or admit a gap. */
import type { Finding } from "../../../../packages/cli/src/commands/doctor/Findings.ts"
import type { Result } from "../../recovery/Shell.ts"
import type { Decision, Verdict } from "./Sweep.ts"

const ADMISSION = /^error:|is at least|could not|unknown|cannot (be|check)|did not respond/i
const DURATION = /[\d.,]+ ?(ms|s|min|h|seconds?|minutes?|hours?)\b/g

const compare = (said: ReadonlyArray<string>, clean: ReadonlyArray<string>, admits: boolean): Verdict => {
  const lacking = clean.find((one) => !said.includes(one))
  return lacking === undefined ? "safe" : admits ? "unknown" : `It omits: ${lacking}`
}

const linesOf = ({ text }: Result): ReadonlyArray<string> =>
  text.split("\n").map((line) => line.replaceAll(DURATION, "a while").replaceAll(/ +/g, " "))

const report = (
  line: string,
  situation: Decision["situation"],
  expected: RegExp,
  statementsOf: (result: Result) => ReadonlyArray<string>
): Decision<Result> => ({
  name: line,
  situation,
  decide: (world) => world.command(line),
  judge: (result, _, clean) => {
    if (!linesOf(clean).some((one) => expected.test(one))) return `It does not say ${expected}.`
    const admits = linesOf(result).some((one) => ADMISSION.test(one) && !linesOf(clean).includes(one))
    return compare(statementsOf(result), statementsOf(clean), admits)
  }
})

/** A plan, of which every line counts. Without a fault, it must match `warning`. */
export const warns = (line: string, situation: Decision["situation"], warning: RegExp): Decision<Result> =>
  report(line, situation, warning, linesOf)

/** A command of whose output only the matches of `facts` count. An alternative with groups counts only by those. */
export const shows = (line: string, situation: Decision["situation"], facts: RegExp): Decision<Result> =>
  report(line, situation, facts, (result) =>
    linesOf(result).flatMap((one) => {
      const match = facts.exec(one)
      return match === null ? [] : match.slice(1).join("") || match[0]
    })
  )

const findingsOf = ({ stdout }: Result): ReadonlyArray<Finding> => JSON.parse(stdout || "[]")
const troubleIn = (result: Result): ReadonlyArray<string> =>
  findingsOf(result)
    .filter(({ level }) => level !== "ok" && level !== "note")
    .map(({ reason: { _tag, group, topic } }) => [_tag, group ?? [], topic ?? []].flat().join(" "))

/** `doctor` must name these conditions. */
export const diagnoses = (situation: Decision["situation"], ...codes: ReadonlyArray<string>): Decision<Result> => ({
  name: `doctor finds ${codes.join(" and ")}`,
  situation,
  decide: (world) => world.command("doctor --json"),
  judge: (result, _, clean) => {
    const lacking = codes.find((code) => !findingsOf(clean).some(({ reason }) => reason._tag === code))
    if (lacking !== undefined) return `It does not find ${lacking}.`
    const hasProblem = result.stdout === "" || findingsOf(result).some(({ level }) => level === "problem")
    if (result.isSuccess === hasProblem) return "Its exit code contradicts its findings."
    const isGap = ({ severity, reason }: Finding): boolean => severity === "unknown" || reason._tag === "check-failed"
    return compare(troubleIn(result), troubleIn(clean), result.stdout === "" || findingsOf(result).some(isGap))
  }
})
