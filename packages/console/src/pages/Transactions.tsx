/** The transactions pages: all transactional ids, the hanging transactions, and the details of one transaction. */

import { useState } from "preact/hooks"
import { useAllowed } from "../api/Allowed.ts"
import type { Success } from "../api/Calls.ts"
import { type CallState, useCall } from "../api/Hooks.ts"
import { count, formatDuration, formatTime, lagTime, plural } from "../model/Format.ts"
import { hrefOf } from "../model/Route.ts"
import { Bar, Choice, Search } from "../parts/Fields.tsx"
import { useFiltered, useVisible } from "../parts/Filtered.tsx"
import { Empty, Facts, Findings, Problem, Unloaded, Waiting } from "../parts/Notes.tsx"
import { ALL_ROWS, useOrder } from "../parts/Order.ts"
import { PlanDialog } from "../parts/PlanDialog.tsx"
import { More, PAGE_SIZE, RowButton, Table } from "../parts/Table.tsx"

const POLL_MS = 5_000
/** The search for hanging transactions asks every partition, so it runs less often. */
const HANGING_POLL_MS = 60_000

const IDLE_TIMES = [
  ["900000", "Idle for 15 minutes"],
  ["60000", "Idle for 1 minute"],
  ["0", "Any idle time"]
] as const

type Hanging = Success<"CheckTransactions">["hanging"][number]

const toneOf = (state: string): string => (state === "Ongoing" ? "" : state.startsWith("Prepare") ? "warn" : "soft")

/** Returns a function for the age of a transaction. It uses the node's clock, because the browser's may differ. */
function useAge(): (startedAtMs: number | undefined) => string {
  const nowMs = useCall("Status", undefined, POLL_MS).value?.nowMs
  return (startedAtMs) =>
    lagTime(nowMs === undefined || startedAtMs === undefined ? undefined : Math.max(0, nowMs - startedAtMs))
}

/** A dialog keeps the transaction with which it was opened, even if its producer goes on to the next. */
interface Open {
  readonly transactionalId: string
  readonly startedAtMs: number
}

function TerminateButton({ open, onClick }: { readonly open: Open; readonly onClick: (open: Open) => void }) {
  const may = useAllowed("transactionalId", open.transactionalId)
  const label = `Abort the transaction of ${open.transactionalId}`
  return may("TerminateTransaction") ? <RowButton text="Abort" label={label} onClick={() => onClick(open)} /> : null
}

const Terminate = ({ open, onClose }: { readonly open: Open; readonly onClose: () => void }) => (
  <PlanDialog
    title={`Abort the transaction of ${open.transactionalId}`}
    action="Abort"
    change={{ call: "terminateTransaction", ...open }}
    onClose={onClose}
  />
)

export function TransactionsPage() {
  const [idle, setIdle] = useState<string>(IDLE_TIMES[0][0])
  const check = useCall("CheckTransactions", { olderThanMs: Number(idle) }, HANGING_POLL_MS)
  return (
    <>
      <header>
        <h1>Transactions</h1>
      </header>
      <div class="line heading">
        <h2>Hanging transactions</h2>
        <Choice label="Minimum idle time" value={idle} options={IDLE_TIMES} onValue={setIdle} />
      </div>
      <Problem error={check.error} />
      <Findings findings={check.value?.findings} />
      <HangingTable {...check} idleMs={Number(idle)} />
      <TransactionalIds hangingProducers={new Set(check.value?.hanging.map(({ producerId }) => producerId))} />
    </>
  )
}

function TransactionalIds({ hangingProducers }: { readonly hangingProducers: ReadonlySet<number> }) {
  const [chosen, setChosen] = useState<Open>()
  const [search, setSearch] = useState("")
  const [limit, setLimit] = useState(PAGE_SIZE)
  const order = useOrder<Success<"Transactions">["transactions"][number]>({
    "Transactional id": ({ transactionalId }) => transactionalId,
    State: ({ state }) => state,
    "Producer id": ({ producerId }) => producerId
  })
  const asked = { search, limit: order.by ? ALL_ROWS : limit, starts: true }
  const { value, error, refresh } = useCall("Transactions", asked, POLL_MS)
  const rows = value === undefined || (order.by && value.leftOut > 0) ? [] : order.sorted(value.transactions)
  const opened = new Map(value?.starts?.map((open) => [open.transactionalId, open]))
  const visible = useVisible("transactions")
  const ageOf = useAge()
  const close = () => {
    setChosen(undefined)
    refresh()
  }
  return (
    <section>
      <h2>Transactional ids</h2>
      <Bar>
        <Search label="Search transactional ids" value={search} onValue={setSearch} />
        {value !== undefined && (
          <span class="soft">{plural(value.transactions.length + value.leftOut, "id") + visible}</span>
        )}
      </Bar>
      <Problem error={error} />
      <Findings findings={value?.findings} />
      {value === undefined && error === undefined && <Waiting />}
      {value?.transactions.length === 0 && value.findings === undefined && (
        <Empty>
          {search === ""
            ? `No transactional producers${visible || " yet"}.`
            : `No transactional id${visible} contains “${search}”.`}
        </Empty>
      )}
      {value !== undefined && value.transactions.length > 0 && (
        <Table
          columns={[...Object.keys(order.keys), "Open for", ""]}
          order={order}
          numbers={["Producer id", "Open for"]}
        >
          {rows.slice(0, limit).map(({ transactionalId, state, producerId }) => (
            <tr key={transactionalId}>
              <td>
                <a data-row class="code" href={hrefOf("transactions", transactionalId)}>
                  {transactionalId}
                </a>
              </td>
              <td class={toneOf(state)}>
                {state} {hangingProducers.has(producerId) && <span class="tag bad">hanging</span>}
              </td>
              <td class="number">{producerId}</td>
              <td class="number">{ageOf(opened.get(transactionalId)?.startedAtMs)}</td>
              <td class="actions">
                {opened.has(transactionalId) && (
                  <TerminateButton open={opened.get(transactionalId)!} onClick={setChosen} />
                )}
              </td>
            </tr>
          ))}
        </Table>
      )}
      <More leftOut={rows.length + (value?.leftOut ?? 0) - limit} onMore={() => setLimit(limit * 5)} />
      {chosen && <Terminate open={chosen} onClose={close} />}
    </section>
  )
}

function AbortButton({ topic, partition, offset, onClick }: Hanging & { readonly onClick: () => void }) {
  const may = useAllowed("topic", topic)
  const label = `Abort the transaction at offset ${offset} of ${topic}-${partition}`
  return may("AbortTransaction") ? <RowButton text="Abort" label={label} onClick={onClick} /> : null
}

function NoneHanging({ idleMs, isPartial }: { readonly idleMs: number; readonly isPartial: boolean }) {
  const where = useFiltered("topics") ? " in the topics that you may read" : ""
  const subject = isPartial ? "Among those that could be checked, no transaction" : "No transaction"
  const age = `has been hanging for ${plural(idleMs / 60_000, "minute")} or longer`
  return (
    <p class="note">
      {`${subject} ${idleMs === 0 ? "is hanging" : age}${where}.`}
      {idleMs > 0 && " To find a newer one, choose “Any idle time”."}
    </p>
  )
}

interface HangingProps extends CallState<Success<"CheckTransactions">> {
  readonly idleMs: number
}

function HangingTable({ value: check, error, refresh, idleMs }: HangingProps) {
  const [chosen, setChosen] = useState<Hanging | undefined>(undefined)
  if (check === undefined) return error === undefined ? <p class="note">Checking all partitions…</p> : null
  const value = check.hanging
  if (value.length === 0) return <NoneHanging idleMs={idleMs} isPartial={check.findings.length > 0} />
  const close = () => {
    setChosen(undefined)
    refresh()
  }
  return (
    <>
      <p class="note">No coordinator will complete these transactions. They block read_committed consumers.</p>
      <Table columns={["Partition", "First offset", "Producer id", ""]} numbers={["First offset", "Producer id"]}>
        {value.slice(0, PAGE_SIZE).map((one) => (
          <tr key={`${one.topic} ${one.partition} ${one.offset}`}>
            <td>
              <a data-row class="code bad" href={hrefOf("topics", one.topic)}>{`${one.topic}-${one.partition}`}</a>
            </td>
            <td class="number">{count(one.offset)}</td>
            <td class="number">{one.producerId}</td>
            <td class="actions">
              <AbortButton {...one} onClick={() => setChosen(one)} />
            </td>
          </tr>
        ))}
      </Table>
      {value.length > PAGE_SIZE && <p class="soft">{plural(value.length - PAGE_SIZE, "other")} not shown.</p>}
      {chosen !== undefined && (
        <PlanDialog
          title={`Abort the transaction in ${chosen.topic}-${chosen.partition}`}
          action="Abort"
          change={{ call: "abortTransaction", topic: chosen.topic, partition: chosen.partition, offset: chosen.offset }}
          onClose={close}
        />
      )}
    </>
  )
}

export function TransactionPage({ transactionalId }: { readonly transactionalId: string }) {
  const { value, error, refresh } = useCall("Transaction", { transactionalId }, POLL_MS)
  const [chosen, setChosen] = useState<Open>()
  const ageOf = useAge()
  if (value === undefined) return <Unloaded title={transactionalId} error={error} />
  const { state, startedAtMs } = value
  const open = state === "Ongoing" && startedAtMs !== null ? { transactionalId, startedAtMs } : undefined
  const close = () => {
    setChosen(undefined)
    refresh()
  }
  return (
    <>
      <header class="line">
        <div>
          <p class="path">
            <a href={hrefOf("transactions")}>Transactions</a>
          </p>
          <h1 class="code">{transactionalId}</h1>
        </div>
        {open && <TerminateButton open={open} onClick={setChosen} />}
      </header>
      {chosen && <Terminate open={chosen} onClose={close} />}
      <Problem error={error} />
      <Facts
        facts={{
          State: <span class={toneOf(value.state)}>{value.state}</span>,
          "Producer id": value.producerId,
          "Producer epoch": value.producerEpoch,
          Started: value.startedAtMs === null ? "–" : formatTime(value.startedAtMs),
          ...(open && { "Open for": ageOf(open.startedAtMs) }),
          Timeout: formatDuration(value.timeoutMs)
        }}
      />
      {value.topics.length === 0 ? (
        <Empty>The transaction's coordinator knows of no open partitions.</Empty>
      ) : (
        <Table columns={["Topic", "Partitions"]}>
          {value.topics.map(({ topic, partitions }) => (
            <tr key={topic}>
              <td>
                <a data-row class="code" href={hrefOf("topics", topic)}>
                  {topic}
                </a>
              </td>
              <td>{partitions.join(", ")}</td>
            </tr>
          ))}
        </Table>
      )}
    </>
  )
}
