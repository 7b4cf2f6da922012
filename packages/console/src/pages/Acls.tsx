/** The ACLs page: a searchable list of ACLs, with dialogs to create and delete one. */

import { useState } from "preact/hooks"
import { useAllowed } from "../api/Allowed.ts"
import type { Payload, Success } from "../api/Calls.ts"
import { useCall } from "../api/Hooks.ts"
import { plural } from "../model/Format.ts"
import { Bar, ChoiceField, Field, Search } from "../parts/Fields.tsx"
import { Empty, Problem, Waiting } from "../parts/Notes.tsx"
import { type Order, useOrder } from "../parts/Order.ts"
import { PlanDialog } from "../parts/PlanDialog.tsx"
import { More, PAGE_SIZE, RowButton, Table } from "../parts/Table.tsx"

const POLL_MS = 5_000
/** The ACL of a subject is a topic ACL whose name has this prefix. */
const SUBJECTS = "/subjects/"

type Acl = Success<"Acls">[number]
type AclAsked = Payload<"CreateAcls">["acls"][number]

function resourceOf({ resourceType, resourceName, patternType }: Acl): readonly [type: string, name: string] {
  if (resourceType !== "topic" || !resourceName.startsWith(SUBJECTS)) return [resourceType, resourceName]
  const isAll = resourceName === SUBJECTS && patternType === "prefixed"
  return ["subject", isAll ? "(all)" : resourceName.slice(SUBJECTS.length)]
}

/** Describes an ACL in one line. The list is sorted and searched by this text. */
const textOf = (acl: Acl): string =>
  `${acl.principal} ${acl.permission} ${acl.operation} on ${resourceOf(acl).join(" ")} (${acl.patternType}) from ${acl.host}`

const KEYS: Order<Acl>["keys"] = {
  Principal: ({ principal }) => principal,
  Permission: ({ permission }) => permission,
  Operation: ({ operation }) => operation,
  Resource: (acl) => resourceOf(acl)[0],
  Name: (acl) => resourceOf(acl)[1],
  Pattern: ({ patternType }) => patternType,
  Host: ({ host }) => host
}

export function AclsPage({ principal = "" }: { readonly principal?: string | undefined }) {
  const { value, error, refresh } = useCall("Acls", {}, POLL_MS)
  const [search, setSearch] = useState(principal)
  const [limit, setLimit] = useState(PAGE_SIZE)
  const [open, setOpen] = useState<"new" | Acl | undefined>(undefined)
  const found = value
    ?.map((acl) => [textOf(acl), acl] as const)
    .filter(([text]) => text.toLowerCase().includes(search.toLowerCase()))
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([, acl]) => acl)
  const may = useAllowed("cluster")
  const order = useOrder(KEYS)
  const close = () => {
    setOpen(undefined)
    refresh()
  }
  return (
    <>
      <header class="line">
        <h1>ACLs</h1>
        {may("CreateAcls") && (
          <button type="button" class="main" disabled={value === undefined} onClick={() => setOpen("new")}>
            New ACL
          </button>
        )}
      </header>
      {error?.code === "SECURITY_DISABLED" ? (
        <Empty>
          This cluster has no authorizer, so every client may do everything. To use ACLs, start each node with the
          broker config <code>authorizer.class.name=standard</code>.
        </Empty>
      ) : (
        <>
          <Bar>
            <Search label="Search ACLs" value={search} onValue={setSearch} />
            {found !== undefined && <span class="soft">{plural(found.length, "ACL")}</span>}
          </Bar>
          <Problem error={error} />
        </>
      )}
      {found === undefined && error === undefined && <Waiting />}
      {found?.length === 0 && <Empty>{search === "" ? "No ACLs yet." : `No ACL contains “${search}”.`}</Empty>}
      {found !== undefined && found.length > 0 && (
        <Table columns={[...Object.keys(KEYS), ""]} order={order}>
          {order
            .sorted(found)
            .slice(0, limit)
            .map((acl) => (
              <AclRow key={textOf(acl)} acl={acl} onDelete={may("DeleteAcls") ? () => setOpen(acl) : undefined} />
            ))}
        </Table>
      )}
      <More leftOut={(found?.length ?? 0) - limit} onMore={() => setLimit(limit * 5)} />
      {open === "new" && <NewAcl onClose={close} />}
      {typeof open === "object" && <DeleteAcl acl={open} onClose={close} />}
    </>
  )
}

const AclRow = ({ acl, onDelete }: { readonly acl: Acl; readonly onDelete: (() => void) | undefined }) => (
  <tr>
    <td class="code name">{acl.principal}</td>
    <td class={acl.permission === "deny" ? "bad" : "good"}>{acl.permission}</td>
    <td>{acl.operation}</td>
    <td>{resourceOf(acl)[0]}</td>
    <td class="code name">{resourceOf(acl)[1]}</td>
    <td>{acl.patternType}</td>
    <td class="code">{acl.host}</td>
    <td class="actions">
      {onDelete && <RowButton text="Delete" label={`Delete ${textOf(acl)}`} onClick={onDelete} />}
    </td>
  </tr>
)

const DeleteAcl = ({ acl, onClose }: { readonly acl: Acl; readonly onClose: () => void }) => (
  // The page and the node are of the same release, so the node accepts the names that it has returned.
  <PlanDialog
    title="Delete ACL"
    action="Delete"
    change={{ call: "deleteAcls", acls: [acl as AclAsked] }}
    onClose={onClose}
  />
)

const OPERATIONS = {
  topic: ["read", "write", "create", "delete", "alter", "describe", "describe-configs", "alter-configs", "all"],
  group: ["read", "delete", "describe", "describe-configs", "alter-configs", "all"],
  subject: ["read", "write", "delete", "describe", "alter-configs", "all"],
  "transactional-id": ["write", "describe", "all"],
  cluster: [
    "describe",
    "create",
    "alter",
    "describe-configs",
    "alter-configs",
    "cluster-action",
    "idempotent-write",
    "all"
  ]
} as const satisfies Record<string, ReadonlyArray<AclAsked["operation"]>>

type Resource = keyof typeof OPERATIONS
type Pattern = "literal" | "prefixed"

const optionsOf = <A extends string>(values: ReadonlyArray<A>) => values.map((value) => [value, value] as const)

function patternOf(resource: Resource, name: string, patternType: Pattern) {
  if (resource === "cluster") return { resourceType: resource, resourceName: "kafka-cluster" }
  if (resource !== "subject") return { resourceType: resource, resourceName: name, patternType }
  // The literal `*` is a wildcard only as a whole name, so all subjects are the empty prefix.
  return name === "*" && patternType === "literal"
    ? ({ resourceType: "topic", resourceName: SUBJECTS, patternType: "prefixed" } as const)
    : ({ resourceType: "topic", resourceName: SUBJECTS + name, patternType } as const)
}

function NewAcl({ onClose }: { readonly onClose: () => void }) {
  const [principal, setPrincipal] = useState("")
  const [host, setHost] = useState("*")
  const [resource, setResource] = useState<Resource>("topic")
  const [name, setName] = useState("")
  const [pattern, setPattern] = useState<Pattern>("literal")
  const [permission, setPermission] = useState<"allow" | "deny">("allow")
  const [operation, setOperation] = useState<AclAsked["operation"]>("read")
  const acl = { principal, host, permission, operation, ...patternOf(resource, name, pattern) }
  const isComplete = principal !== "" && (name !== "" || resource === "cluster")
  const choose = (next: Resource) => {
    setResource(next)
    if (!OPERATIONS[next].some((one) => one === operation)) setOperation(OPERATIONS[next][0])
  }
  const resources = optionsOf(Object.keys(OPERATIONS) as Array<Resource>)
  const operations = optionsOf<AclAsked["operation"]>(OPERATIONS[resource])
  return (
    <PlanDialog
      title="New ACL"
      action="Create"
      isDangerous={false}
      change={isComplete ? { call: "createAcls", acls: [acl] } : undefined}
      onClose={onClose}
    >
      <div class="pair">
        <Field label="Principal" value={principal} onValue={setPrincipal} hint="User:alice" isFirst />
        <Field label="Host" value={host} onValue={setHost} />
        <ChoiceField label="Resource" value={resource} options={resources} onValue={choose} />
        <ChoiceField label="Operation" value={operation} options={operations} onValue={setOperation} />
        {resource !== "cluster" && (
          <>
            <Field label="Name" value={name} onValue={setName} hint="* for all" />
            <ChoiceField
              label="Pattern"
              value={pattern}
              options={optionsOf<Pattern>(["literal", "prefixed"])}
              onValue={setPattern}
            />
          </>
        )}
        <ChoiceField
          label="Permission"
          value={permission}
          options={optionsOf(["allow", "deny"] as const)}
          onValue={setPermission}
        />
      </div>
    </PlanDialog>
  )
}
