/**
 * The record browser of a topic: its settings, and the list that they select.
 *
 * Record contents are untrusted, so they are rendered only as text nodes.
 */
import { useMemo } from "preact/hooks"
import { Bar, Choice, Search } from "../parts/Fields.tsx"
import { CopyButton } from "../parts/LongText.tsx"
import { Empty } from "../parts/Notes.tsx"
import type { Query } from "./Browsing.ts"
import { DECODERS, type Part } from "./Decoders.ts"
import { filterOf } from "./RecordFilter.ts"
import { RecordList } from "./RecordList.tsx"
import type { Resending } from "./Resend.tsx"
import { START_POSITIONS, startOf, type View } from "./View.ts"

interface Props extends ChoiceProps {
  readonly topic: string
  readonly partitions: number
  readonly hasTier: boolean
  readonly resending: Resending
}

/** Returns a message if the settings are incomplete or invalid. */
function queryOf(topic: string, view: View): Query | string {
  const { matches, problem } = filterOf(view.filter, view)
  if (problem !== undefined) return problem
  const start = startOf(view)
  const partition = view.partition === "" ? undefined : Number(view.partition)
  if (start !== undefined) return { topic, start, partition, search: view.search.trim(), matches }
  return view.from === "time"
    ? "Enter a date and a time, in your time zone."
    : "Enter an offset: a whole number, 0 or more."
}

export function Records({ topic, partitions, view, change, ...shared }: Props) {
  // The decoders select records only through a filter.
  const selection = JSON.stringify(view.filter === "" ? { ...view, key: "", value: "" } : view)
  const query = useMemo(() => queryOf(topic, view), [topic, selection])
  const choices = [
    ["", "All partitions"] as const,
    ...Array.from({ length: partitions }, (_, i) => [`${i}`, `Partition ${i}`] as const)
  ]
  const isKnown = choices.some(([partition]) => partition === view.partition)
  return (
    <>
      <Bar>
        <Search label="Search keys, values and headers" value={view.search} onValue={(search) => change({ search })} />
        <StartChoice view={view} change={change} />
        {(partitions > 1 || !isKnown) && (
          <Choice
            label="Partition"
            value={view.partition}
            options={choices}
            onValue={(partition) => change({ partition })}
          />
        )}
      </Bar>
      <Bar>
        <Search
          label="Filter"
          hint="Filter: value.total > 100 or key == null"
          value={view.filter}
          onValue={(filter) => change({ filter })}
        />
        <DecoderChoice part="key" view={view} change={change} />
        <DecoderChoice part="value" view={view} change={change} />
        <CopyButton label="Copy link" text={() => location.href} />
      </Bar>
      {!isKnown ? (
        <Empty>This topic has no partition {view.partition}.</Empty>
      ) : typeof query === "string" ? (
        <Empty>{query}</Empty>
      ) : (
        <RecordList
          key={selection}
          query={query}
          decoders={view}
          linked={view.record}
          linkedTopicId={view.topicId}
          {...shared}
        />
      )}
    </>
  )
}

interface ChoiceProps {
  readonly view: View
  readonly change: (change: Partial<View>) => void
}

function StartChoice({ view: { from, at }, change }: ChoiceProps) {
  const onInput = (event: { currentTarget: HTMLInputElement }) => change({ at: event.currentTarget.value })
  return (
    <>
      <Choice
        label="Start position"
        value={from}
        options={START_POSITIONS}
        onValue={(next) => change({ from: next, at: "" })}
      />
      {from === "time" && <input type="datetime-local" step={1} aria-label="Start time" value={at} onInput={onInput} />}
      {from === "offset" && (
        <input
          inputMode="numeric"
          size={12}
          aria-label="Start offset"
          placeholder="Offset"
          value={at}
          onInput={onInput}
        />
      )}
    </>
  )
}

function DecoderChoice({ part, view, change }: ChoiceProps & { readonly part: Part }) {
  const title = part === "key" ? "Key" : "Value"
  return (
    <Choice
      label={`${title} decoder`}
      value={view[part]}
      options={DECODERS.map((decoder) => [decoder, `${title}: ${decoder}`] as const)}
      onValue={(decoder) => change({ [part]: decoder, record: view.record })}
    />
  )
}
