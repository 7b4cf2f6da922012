/** The ACLs page: a searchable list of ACLs, with dialogs to create and delete one. */

import { CLUSTER_NAME, PatternType, WILDCARD_PRINCIPAL } from "@chronik-effect/core/security/Acl.ts"
import { fullPrincipal, patternOf } from "@chronik-effect/core/security/AclText.ts"
import { SUBJECT_PREFIX } from "@chronik-effect/core/security/SubjectAcls.ts"
import { useState } from "preact/hooks"
import { useAllowed } from "../api/Allowed.ts"
import type { Payload, Success } from "../api/Calls.ts"
import { useCall } from "../api/Hooks.ts"
import { plural } from "../model/Format.ts"
import { hrefOf } from "../model/Route.ts"
import { Bar, ChoiceField, Field, Search } from "../parts/Fields.tsx"
import { Empty, Problem, Waiting } from "../parts/Notes.tsx"
import { type Order, useOrder } from "../parts/Order.ts"
import { PlanDialog } from "../parts/PlanDialog.tsx"
import { More, PAGE_SIZE, RowButton, Table } from "../parts/Table.tsx"

const POLL_MS = 5_000

type Acl = Success<"Acls">[number]
type AclAsked = Payload<"CreateAcls">["acls"][number]

function resourceOf({ resourceType, resourceName, patternType }: Acl): readonly [type: string, name: string] {
  if (resourceType !== "topic" || !resourceName.startsWith(SUBJECT_PREFIX)) return [resourceType, resourceName]
  const isAll = resourceName === SUBJECT_PREFIX && patternType === "prefixed"
  return ["subject", isAll ? "(all)" : resourceName.slice(SUBJECT_PREFIX.length)]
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
  const [search, setSearch] = useState("")
  const [limit, setLimit] = useState(PAGE_SIZE)
  const [open, setOpen] = useState<"new" | Acl | undefined>(undefined)
  const found = value
    ?.filter((acl) => principal === "" || acl.principal === principal || acl.principal === WILDCARD_PRINCIPAL)
    .map((acl) => [textOf(acl), acl] as const)
    .filter(([text]) => text.toLowerCase().includes(search.trim().toLowerCase()))
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([, acl]) => acl)
  const none = principal === "" ? "No ACLs yet." : `No ACL applies to ${principal}.`
  const may = useAllowed("cluster")
  const order = useOrder(KEYS)
  const close = () => {
    setOpen(undefined)
    refresh()
  }
  return (
    <>
      <header class="line">
        <div>
          <h1>ACLs</h1>
          {principal !== "" && (
            <p class="soft">
              The ACLs of <code>{principal}</code>, and those for all users. <a href={hrefOf("acls")}>Show all</a>
            </p>
          )}
        </div>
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
      {found?.length === 0 && <Empty>{search === "" ? none : `No ACL contains “${search}”.`}</Empty>}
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
      {open === "new" && <NewAcl initial={principal} onClose={close} />}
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

const optionsOf = <A extends string>(values: ReadonlyArray<A>) => values.map((value) => [value, value] as const)

function aclResourceOf(
  resource: Resource,
  name: string
): Pick<AclAsked, "resourceType" | "resourceName" | "patternType"> {
  if (resource === "cluster") return { resourceType: resource, resourceName: CLUSTER_NAME }
  const { resourceName, patternType } = patternOf(resource === "subject" ? SUBJECT_PREFIX + name : name)
  return {
    resourceType: resource === "subject" ? "topic" : resource,
    resourceName,
    patternType: patternType === PatternType.PREFIXED ? "prefixed" : "literal"
  }
}

function NewAcl({ initial, onClose }: { readonly initial: string; readonly onClose: () => void }) {
  const [principal, setPrincipal] = useState(initial)
  const [host, setHost] = useState("*")
  const [resource, setResource] = useState<Resource>("topic")
  const [name, setName] = useState("")
  const [permission, setPermission] = useState<"allow" | "deny">("allow")
  const [operation, setOperation] = useState<AclAsked["operation"]>("read")
  const acl = { principal: fullPrincipal(principal), host, permission, operation, ...aclResourceOf(resource, name) }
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
        <Field label="Principal" value={principal} onValue={setPrincipal} hint="alice, or User:alice" isFirst />
        <Field label="Host" value={host} onValue={setHost} />
        <ChoiceField label="Resource" value={resource} options={resources} onValue={choose} />
        <ChoiceField label="Operation" value={operation} options={operations} onValue={setOperation} />
        {resource !== "cluster" && (
          <Field label="Name" value={name} onValue={setName} hint="orders, a prefix such as orders-*, or *" />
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
