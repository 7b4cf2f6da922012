/** Renders the troubleshooting page and the alert rules that derive from the table of lasting conditions. */

import { CONDITION_CODES, CONDITIONS, type ConditionCode } from "@chronik-effect/core/conditions/Conditions.ts"
import { stringify } from "yaml"
import { read } from "../tidy/Documents.ts"
import { code, codes, page, prose, table } from "./markdown.ts"
import { SYMPTOMS, type Symptom } from "./symptoms.ts"

const ALERT = "ChronikCondition"
const SORTED_CODES = CONDITION_CODES.toSorted()

const hasGeneratedRule = (name: ConditionCode): boolean =>
  CONDITIONS[name].alerts === undefined && !CONDITIONS[name].isFoundByClient

function section(name: ConditionCode, guide: string): string {
  const { severity, summary, remedy, alerts = [], effectOf, isFoundByClient, isPartOfOperation } = CONDITIONS[name]
  const names = hasGeneratedRule(name) ? [ALERT] : alerts
  return [
    `### ${name}`,
    prose(summary),
    `**Remedy:** ${prose(remedy)} See ${guide}.`,
    [
      `The severity is ${code(severity)}.`,
      ...(effectOf ? [`It is shown as an effect if it follows from one of ${codes(effectOf)}.`] : []),
      ...(CONDITIONS[name].isOfGroup
        ? ["It belongs to a group, so `doctor` lists it, but `cluster status` does not."]
        : []),
      ...(isFoundByClient ? ["Only a client can find this condition, so the metric does not count it."] : []),
      ...(names.length === 0 ? [] : [`The ${names.length === 1 ? "alert is" : "alerts are"} ${codes(names)}.`]),
      ...(isPartOfOperation ? ["It only warns, after a day, because the condition is part of a normal operation."] : [])
    ].join(" ")
  ].join("\n\n")
}

const symptomSection = ({ title, first, codes: guides }: Symptom): string =>
  [
    `## ${title}`,
    ...(first === undefined ? [] : [first]),
    ...Object.entries(guides).flatMap(([name, guide]) =>
      name in CONDITIONS ? section(name as ConditionCode, guide) : []
    )
  ].join("\n\n")

export const troubleshootingPage = (): string =>
  page(
    "Troubleshooting",
    "Run `chronik-effect doctor`. It prints each cause with its remedy, and its last line names their codes. Search this page for a code, or start from what you see:",
    SYMPTOMS.map(({ title }) => `- [${title}](#${title.toLowerCase().replaceAll(" ", "-")})`).join("\n"),
    "The commands in a message are quoted for a POSIX shell. Add your own flags before any `--`. If a name is very long or has control characters, the command shows a placeholder such as `GROUP`, and `--json` has the exact name.",
    "For mistakes in an application or a test, see the [manual's index](README.md#something-is-wrong).",
    ...SYMPTOMS.map(symptomSection),
    "## Codes and severities",
    "`cluster status`, the console, the admin call `cluster` and the metric `chronik_conditions` use the same codes. See [Monitoring](monitoring.md) for the alerts.",
    table(
      ["Severity", "Meaning"],
      [
        [code("problem"), "Something has failed. `doctor` exits with 1."],
        [code("warning"), "The cluster keeps serving, but you should act."],
        [code("unknown"), "A check could not be made, so a problem may be hidden. `doctor` shows it as a warning."]
      ]
    )
  )

const GENERATED = '  # "npm run docs" generates the rest of this file from the table of conditions. Do not edit it.\n'

const ruleOf = (name: ConditionCode) => {
  const { severity, summary, remedy, isPartOfOperation } = CONDITIONS[name]
  return {
    alert: ALERT,
    expr: `max by (cluster) (chronik_conditions{code="${name}"} * on (job, instance) group_left (cluster) chronik_node_info) > 0`,
    for: isPartOfOperation ? "1d" : "15m",
    labels: { severity: severity === "problem" && !isPartOfOperation ? "critical" : "warning", code: name },
    annotations: {
      summary: `Cluster {{ $labels.cluster }} has the condition ${name}`,
      description: `${summary} ${remedy}`
    }
  }
}

/** Keeps the handwritten rules, and adds one rule for each code that none of them covers. */
export const alertRules = (): string => {
  const [handwritten] = read("monitoring/alerts.yml").split(GENERATED)
  const group = { name: "chronik-effect-conditions", rules: SORTED_CODES.filter(hasGeneratedRule).map(ruleOf) }
  return `${handwritten}${GENERATED}${stringify([group], { lineWidth: 0 }).replace(/^(?=.)/gm, "  ")}`
}
