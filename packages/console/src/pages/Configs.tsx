/** The configs page: the effective value and the source of each config, and a dialog to change it. */

import { useState } from "preact/hooks"
import { useAllowed } from "../api/Allowed.ts"
import type { Success } from "../api/Calls.ts"
import { useCall } from "../api/Hooks.ts"
import { configInWords } from "../model/ConfigText.ts"
import { Bar, Check, Choice, Field, Search } from "../parts/Fields.tsx"
import { Empty, Problem, Waiting } from "../parts/Notes.tsx"
import { useOrder } from "../parts/Order.ts"
import { PlanDialog } from "../parts/PlanDialog.tsx"
import { Table } from "../parts/Table.tsx"

const POLL_MS = 5_000

type Config = Success<"Configs">[number]

/**
 * Returns the text for a config's value. The value is null both for a sensitive config and for an unset config. The
 * source tells them apart, because an unset config always has the default source.
 */
const valueText = ({ value, source }: Config): string => value ?? (source === "default" ? "(not set)" : "(hidden)")

function Value({ config }: { readonly config: Config }) {
  const words = config.value === null ? undefined : configInWords(config.name, config.value)
  return (
    <td class="config">
      {words !== undefined && `${words} `}
      <span class={words === undefined ? "code" : "code soft raw"}>{valueText(config)}</span>
    </td>
  )
}

/** A resource's own overrides come first, then those that it inherits, and then the defaults. */
const SOURCES: ReadonlyArray<Config["source"]> = ["topic", "group", "broker", "all brokers", "node settings", "default"]

const rankOf = ({ source }: Config): number => SOURCES.indexOf(source)

export function ConfigsPage() {
  const status = useCall("Status", undefined)
  const [chosen, setName] = useState<string | undefined>(undefined)
  const name = chosen ?? status.value?.node.toString()
  const nodes = status.value?.nodes.map(({ node }) => [`${node}`, `Node ${node}`] as const) ?? []
  return (
    <>
      <header class="line">
        <div>
          <h1>Configs</h1>
          <p class="soft">Broker configs. Topic configs are on each topic's page.</p>
        </div>
        <Choice
          label="Broker"
          value={name ?? ""}
          options={[...nodes, ["", "Defaults for all brokers"]]}
          onValue={setName}
        />
      </header>
      {name !== undefined && <ConfigTable key={name} kind="broker" name={name} />}
    </>
  )
}

interface TableProps {
  readonly kind: "topic" | "broker" | "group"
  readonly name: string
  /** Selects the configs to show, by name. */
  readonly only?: RegExp
}

export function ConfigTable({ kind, name, only }: TableProps) {
  const { value, error, refresh } = useCall("Configs", { kind, name }, POLL_MS)
  const [search, setSearch] = useState("")
  const [edited, setEdited] = useState<Config | undefined>(undefined)
  const may = useAllowed(kind === "broker" ? "cluster" : kind, kind === "broker" ? "" : name)
  const order = useOrder<Config>({ Config: (config) => config.name, Source: rankOf })
  const close = () => {
    setEdited(undefined)
    refresh()
  }
  const shown = value
    ?.filter((config) => only?.test(config.name) !== false && config.name.includes(search.trim().toLowerCase()))
    .sort((a, b) => rankOf(a) - rankOf(b))
  return (
    <>
      <Bar>
        <Search label="Search configs" value={search} onValue={setSearch} />
      </Bar>
      <Problem error={error} />
      {shown === undefined && error === undefined && <Waiting />}
      {shown?.length === 0 && (
        <Empty>{search === "" ? "No configs are set." : `No config has “${search}” in its name.`}</Empty>
      )}
      {shown !== undefined && shown.length > 0 && (
        <Table columns={["Config", "Value", "Source", ""]} order={order}>
          {order.sorted(shown).map((config) => (
            <tr key={config.name}>
              <td
                class={config.source === "default" ? "code name" : "code name override"}
                title={config.doc ?? undefined}
              >
                {config.name}
              </td>
              <Value config={config} />
              <td class={config.source === "default" ? "soft" : ""}>{config.source}</td>
              <td class="actions">
                {!config.readOnly && may("AlterConfigs") && (
                  <button type="button" data-row onClick={() => setEdited(config)} aria-label={`Change ${config.name}`}>
                    Change
                  </button>
                )}
              </td>
            </tr>
          ))}
        </Table>
      )}
      {edited !== undefined && <Edit kind={kind} name={name} config={edited} onClose={close} />}
    </>
  )
}

interface EditProps extends TableProps {
  readonly config: Config
  readonly onClose: () => void
}

function Edit({ kind, name, config, onClose }: EditProps) {
  const [entered, setValue] = useState<string>()
  const value = entered ?? config.value ?? ""
  const [resets, setResets] = useState(false)
  const edit = resets ? { reset: [config.name] } : { set: { [config.name]: value } }
  const isOwn = config.source === kind || (kind === "broker" && name === "" && config.source === "all brokers")
  const [typed, setTyped] = useState("")
  const dropsTier = config.name === "remote.storage.enable" && /true/i.test(config.value ?? "")
  const isConfirmed = !dropsTier || typed === name
  return (
    <PlanDialog
      title={config.name}
      action={resets ? "Reset" : "Set"}
      isDangerous={dropsTier}
      ready={isConfirmed}
      change={resets || entered !== undefined ? { call: "alterConfigs", kind, name, ...edit } : undefined}
      onClose={onClose}
    >
      {config.doc !== null && <p class="soft">{config.doc}</p>}
      <Field label={`Value (${config.type})`} value={value} onValue={setValue} isFirst disabled={resets} />
      {dropsTier && (
        <>
          <p>
            Turning this off deletes the records that have left the disks, and needs remote.log.delete.on.disable=true.
            Type the topic's name to confirm.
          </p>
          <Field label="Name" value={typed} onValue={setTyped} />
        </>
      )}
      {isOwn && <Check label="Reset to default" value={resets} onValue={setResets} />}
    </PlanDialog>
  )
}
