/* Wraps `import()` for the launcher. It is a separate file, because Node versions before 9 cannot parse `import()`. */
"use strict"
module.exports = (href) => import(href)
