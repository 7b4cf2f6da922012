/** Labeled form fields. */
import type { ComponentChildren } from "preact"
import { useId } from "preact/hooks"

interface FieldProps {
  readonly label: string
  readonly value: string
  readonly onValue: (value: string) => void
  readonly hint?: string
  readonly type?: "text" | "number" | "datetime-local"
  readonly rows?: number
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
  isFirst = false,
  disabled = false
}: FieldProps) {
  const id = useId()
  const common = { id, value, disabled, autofocus: isFirst, spellcheck: false, placeholder: hint }
  return (
    <div class="field">
      <label for={id}>{label}</label>
      {rows === undefined ? (
        <input {...common} type={type as "text"} onInput={(event) => onValue(event.currentTarget.value)} />
      ) : (
        <textarea {...common} rows={rows} onInput={(event) => onValue(event.currentTarget.value)} />
      )}
    </div>
  )
}

interface SearchProps {
  readonly label: string
  readonly value: string
  readonly onValue: (value: string) => void
}

export const Search = ({ label, value, onValue }: SearchProps) => (
  <input
    type="search"
    placeholder={label}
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

export const Bar = ({ children }: { readonly children: ComponentChildren }) => <div class="bar">{children}</div>
