// Keeps the keyboard's place when the focused element is moved, hidden or removed. The browser would drop the focus to the
// start of the page.

/** The focused element and its ancestors, innermost first. */
let path: HTMLElement[] = []

const isShown = (element: Element): boolean => element.isConnected && element.getClientRects().length > 0

export function keepFocus(): void {
  addEventListener('focusin', (event) => (path = event.composedPath().filter((each) => each instanceof HTMLElement)))
  addEventListener('pointerdown', () => (path = []))
  new MutationObserver(restore).observe(document.body, { subtree: true, childList: true, attributeFilter: ['hidden'] })
}

function restore(): void {
  const { activeElement, body } = document
  if (activeElement !== null && activeElement !== body && isShown(activeElement)) return
  const nearest = path.find(isShown)
  if (nearest === undefined || nearest === body) return
  // No button takes the place of another, because a second Enter would press it.
  const target = (nearest.id === 'key-list' && nearest.querySelector('a')) || nearest
  if (target.tabIndex < 0) target.tabIndex = -1
  target.focus({ preventScroll: true })
}
