import { render } from "preact"
import { App } from "./App.tsx"
import { applyTheme, themeOf } from "./Theme.ts"

applyTheme(themeOf())
document.body.replaceChildren()
render(<App />, document.body)
