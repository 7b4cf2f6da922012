/**
 * The console's router. The route is the part of the URL after `#`, so every view can be linked to and the back button
 * works.
 */
import { useEffect, useState } from "preact/hooks"

export type Route = ReadonlyArray<string>

export const hrefOf = (...place: ReadonlyArray<string | number>): string =>
  `#/${place.map((part) => encodeURIComponent(part)).join("/")}`

export const goTo = (...place: ReadonlyArray<string | number>): void => {
  location.hash = hrefOf(...place)
}

const decoded = (part: string): string => {
  try {
    return decodeURIComponent(part)
  } catch {
    return part
  }
}

const currentRoute = (): Route =>
  location.hash
    .replace(/^#?\/?/, "")
    .split("/")
    .filter(Boolean)
    .map(decoded)

export function useRoute(): Route {
  const [place, setPlace] = useState(currentRoute)
  useEffect(() => {
    const changed = () => setPlace(currentRoute())
    addEventListener("hashchange", changed)
    return () => removeEventListener("hashchange", changed)
  }, [])
  return place
}
