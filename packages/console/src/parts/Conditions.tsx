/** The lasting conditions of the cluster and its nodes, with their remedies. */
import { mergedByNodes } from "@chronik-effect/core/conditions/Lists.ts"
import type { Success } from "../api/Calls.ts"

type Condition = NonNullable<Success<"Cluster">["conditions"]>[number]

const placeOf = ({ topic, partition }: Condition["reason"]): string =>
  topic === undefined || partition === undefined ? "" : ` on ${topic}-${partition}`

export function Conditions({ conditions }: { readonly conditions: ReadonlyArray<Condition> }) {
  if (conditions.length === 0) return null
  const problemsFirst = conditions.toSorted(
    (a, b) => Number(b.severity === "problem") - Number(a.severity === "problem")
  )
  return (
    <section aria-label="Conditions">
      <h2>Conditions</h2>
      <ul>
        {mergedByNodes(problemsFirst).map(({ condition: { code, severity, reason, remedy }, text }) => (
          <li key={`${code}${placeOf(reason)} ${text}`}>
            <span class={severity === "problem" ? "bad" : "warn"}>{`${severity} ${code}${placeOf(reason)}: `}</span>
            {text}
            <div class="soft">Remedy: {remedy}</div>
          </li>
        ))}
      </ul>
    </section>
  )
}
