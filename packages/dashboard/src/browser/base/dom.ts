// Creates and updates elements. Data from the cluster is always inserted as text and never as markup. Unchanged
// elements are left alone, so focus and selection survive the update every second.

/** Creates an element. An attribute whose value is a function becomes a listener, and an undefined one is omitted. */
export function make<Tag extends keyof HTMLElementTagNameMap>(
  tag: Tag,
  attributes: Record<string, string | EventListener | undefined> = {},
  ...children: (Node | string)[]
): HTMLElementTagNameMap[Tag] {
  const element = document.createElement(tag)
  for (const [name, value] of Object.entries(attributes)) {
    if (typeof value === 'function') element.addEventListener(name, value)
    else if (value !== undefined) element.setAttribute(name, value)
  }
  element.append(...children)
  return element
}

export function say(element: Element, text: string): void {
  if (element.textContent !== text) element.textContent = text
}

/** Renders `items` as the children of `parent`, in order, and reuses the element of each key. */
export function list<T, Child extends Element>(
  parent: Element,
  items: readonly T[],
  keyOf: (item: T) => string | number,
  create: (item: T) => Child,
  update?: (child: Child, item: T) => void,
): void {
  const before = new Map([...parent.children].map((child) => [child.getAttribute('data-key'), child as Child]))
  let place = parent.firstElementChild
  for (const item of items) {
    const key = String(keyOf(item))
    let child = before.get(key)
    if (child === undefined) {
      child = create(item)
      child.setAttribute('data-key', key)
    }
    before.delete(key)
    if (child === place) place = place.nextElementSibling
    else parent.insertBefore(child, place)
    update?.(child, item)
  }
  for (const child of before.values()) child.remove()
}

export function button(label: string, click: () => void, name?: string): HTMLButtonElement {
  return whenPressed(make('button', { type: 'button', 'aria-label': name }, label), click)
}

/** Unlike the attribute `disabled`, this lets a button keep the focus. */
export function enable(element: HTMLButtonElement, isEnabled: boolean): void {
  element.ariaDisabled = String(!isEnabled)
}

function whenPressed(element: HTMLButtonElement, click: () => void): HTMLButtonElement {
  element.addEventListener('click', () => element.ariaDisabled === 'true' || click())
  return element
}

/** Returns an element of index.html. */
export function byId<T extends HTMLElement>(id: string): T {
  return document.getElementById(id) as T
}

/** Gives a button of index.html its action, and returns it. */
export function onClick(id: string, click: () => void): HTMLButtonElement {
  return whenPressed(byId(id), click)
}

export function report(status: HTMLElement, outcome: string | Error): void {
  status.classList.toggle('failed', typeof outcome !== 'string')
  say(status, typeof outcome === 'string' ? outcome.trim() : outcome.message)
}

/** Fills a description list. */
export function showFacts(parent: Element, facts: readonly (readonly [name: string, value: string])[]): void {
  list(
    parent,
    facts,
    ([name]) => name,
    ([name]) => make('div', {}, make('dt', {}, name), make('dd')),
    (child, [, value]) => say(child.lastElementChild!, value),
  )
}
