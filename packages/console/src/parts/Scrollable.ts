/** The attributes of an element that may scroll. It takes the focus, so that the keyboard can scroll it. */
export const SCROLLABLE = { tabIndex: 0 } as const
