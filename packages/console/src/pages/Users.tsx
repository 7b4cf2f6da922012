/** The users page: the SCRAM users, with dialogs to create one, change a password and delete one. */

import { useState } from "preact/hooks"
import { type May, useAllowed } from "../api/Allowed.ts"
import { useCall } from "../api/Hooks.ts"
import { plural } from "../model/Format.ts"
import { hrefOf } from "../model/Route.ts"
import { Bar, Field, Search } from "../parts/Fields.tsx"
import { Empty, Problem, Waiting } from "../parts/Notes.tsx"
import { useOrder } from "../parts/Order.ts"
import { PlanDialog } from "../parts/PlanDialog.tsx"
import { More, PAGE_SIZE, RowButton, Table } from "../parts/Table.tsx"
import { Quotas } from "./Quotas.tsx"

const POLL_MS = 5_000

type Open = { readonly dialog: "new" } | { readonly dialog: "password" | "delete"; readonly user: string }

export function UsersPage() {
  const { value, error, refresh } = useCall("Users", undefined, POLL_MS)
  const [search, setSearch] = useState("")
  const [limit, setLimit] = useState(PAGE_SIZE)
  const [open, setOpen] = useState<Open | undefined>(undefined)
  const found = value?.filter(({ user }) => user.toLowerCase().includes(search.trim().toLowerCase()))
  const may = useAllowed("cluster")
  const order = useOrder<{ readonly user: string }>({ User: ({ user }) => user })
  const close = () => {
    setOpen(undefined)
    refresh()
  }
  return (
    <>
      <header class="line">
        <div>
          <h1>Users</h1>
          <p class="soft">The users that can log in with SASL/SCRAM or SASL/PLAIN.</p>
        </div>
        {may("SetPassword") && (
          <button type="button" class="main" onClick={() => setOpen({ dialog: "new" })}>
            New user
          </button>
        )}
      </header>
      <Bar>
        <Search label="Search users" value={search} onValue={setSearch} />
        {found !== undefined && <span class="soft">{plural(found.length, "user")}</span>}
      </Bar>
      <Problem error={error} />
      {found === undefined && error === undefined && <Waiting />}
      {found?.length === 0 && <Empty>{search === "" ? "No users yet." : `No user has “${search}” in its name.`}</Empty>}
      {found !== undefined && found.length > 0 && (
        <Table columns={["User", "Mechanisms", ""]} order={order}>
          {order
            .sorted(found)
            .slice(0, limit)
            .map((one) => (
              <UserRow key={one.user} {...one} may={may} onOpen={setOpen} />
            ))}
        </Table>
      )}
      <More leftOut={(found?.length ?? 0) - limit} onMore={() => setLimit(limit * 5)} />
      <Quotas search={search.trim()} />
      {open?.dialog === "new" && <Password taken={value?.map(({ user }) => user) ?? []} onClose={close} />}
      {open?.dialog === "password" && <Password user={open.user} taken={[]} onClose={close} />}
      {open?.dialog === "delete" && (
        <PlanDialog
          title={`Delete ${open.user}`}
          action="Delete"
          change={{ call: "deleteUser", user: open.user }}
          onClose={close}
        />
      )}
    </>
  )
}

interface RowProps {
  readonly user: string
  readonly mechanisms: ReadonlyArray<string>
  readonly may: May
  readonly onOpen: (open: Open) => void
}

const UserRow = ({ user, mechanisms, may, onOpen }: RowProps) => (
  <tr>
    <td class="code name">{user}</td>
    <td>{mechanisms.join(", ")}</td>
    <td class="actions">
      <span class="orders">
        {may("SetPassword") && (
          <RowButton
            text="Change password"
            label={`Change password of ${user}`}
            onClick={() => onOpen({ dialog: "password", user })}
          />
        )}
        {may("DeleteUser") && (
          <RowButton text="Delete" label={`Delete ${user}`} onClick={() => onOpen({ dialog: "delete", user })} />
        )}
        <a href={hrefOf("acls", `User:${user}`)} aria-label={`ACLs of ${user}`}>
          ACLs
        </a>
      </span>
    </td>
  </tr>
)

interface PasswordProps {
  /** Undefined for a new user. */
  readonly user?: string
  /** The names that a new user cannot have. The call would replace that user's password. */
  readonly taken: ReadonlyArray<string>
  readonly onClose: () => void
}

function Password({ user, taken, onClose }: PasswordProps) {
  const [name, setName] = useState(user ?? "")
  const [password, setPassword] = useState("")
  const isTaken = taken.includes(name)
  return (
    <PlanDialog
      title={user === undefined ? "New user" : `Change the password of ${user}`}
      action={user === undefined ? "Create" : "Change"}
      isDangerous={false}
      change={name !== "" && password !== "" && !isTaken ? { call: "setPassword", user: name, password } : undefined}
      onClose={onClose}
    >
      {user === undefined && <Field label="Name" value={name} onValue={setName} isFirst />}
      <Field label="Password" type="password" value={password} onValue={setPassword} isFirst={user !== undefined} />
      {isTaken && <p class="warn">This user already exists. Change its password in the list instead.</p>}
    </PlanDialog>
  )
}
