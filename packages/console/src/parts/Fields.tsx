/** Labeled form fields. */
import type { ComponentChildren } from "preact"
import { useId } from "preact/hooks"

interface FieldProps {
  readonly label: string
  readonly value: string
  readonly onValue: (value: string) => void
  readonly hint?: string
  readonly type?: "text" | "number" | "password" | "datetime-local"
  readonly rows?: number
  /** The id of a `datalist` with suggestions. */
  readonly list?: string
  readonly autocomplete?: string
  readonly isFirst?: boolean
  readonly disabled?: boolean
}

export function Field({
  label,
  value,
  onValue,
  hint = "",
  type = "text",
  rows,
  list,
  autocomplete = type === "password" ? "new-password" : undefined,
  isFirst = false,
  disabled = false
}: FieldProps) {
  const id = useId()
  const common = { id, value, disabled, autofocus: isFirst, spellcheck: false, placeholder: hint }
  return (
    <div class="field">
      <label for={id}>{label}</label>
      {rows === undefined ? (
        <input
          {...common}
          list={list}
          type={type as "text"}
          autocomplete={autocomplete}
          onInput={(event) => onValue(event.currentTarget.value)}
        />
      ) : (
        <textarea {...common} rows={rows} onInput={(event) => onValue(event.currentTarget.value)} />
      )}
    </div>
  )
}

interface SearchProps {
  readonly label: string
  readonly hint?: string
  readonly value: string
  readonly onValue: (value: string) => void
}

export const Search = ({ label, hint = label, value, onValue }: SearchProps) => (
  <input
    type="search"
    placeholder={hint}
    aria-label={label}
    value={value}
    onInput={(event) => onValue(event.currentTarget.value)}
    spellcheck={false}
  />
)

interface ChoiceProps<A extends string> {
  readonly label: string
  readonly value: A
  readonly options: ReadonlyArray<readonly [value: A, text: string]>
  readonly onValue: (value: A) => void
}

export const Choice = <A extends string>({ label, value, options, onValue }: ChoiceProps<A>) => (
  <select aria-label={label} value={value} onChange={(event) => onValue(event.currentTarget.value as A)}>
    {options.map(([option, text]) => (
      <option key={option} value={option}>
        {text}
      </option>
    ))}
  </select>
)

/** A choice with a visible label, for dialogs. */
export const ChoiceField = <A extends string>(props: ChoiceProps<A>) => (
  <div class="field">
    <span>{props.label}</span>
    <Choice {...props} />
  </div>
)

interface CheckProps {
  readonly label: string
  readonly value: boolean
  readonly onValue: (value: boolean) => void
}

export const Check = ({ label, value, onValue }: CheckProps) => (
  <label class="check">
    <input type="checkbox" checked={value} onChange={(event) => onValue(event.currentTarget.checked)} />
    {label}
  </label>
)

export const Bar = ({ children }: { readonly children: ComponentChildren }) => <div class="bar">{children}</div>
