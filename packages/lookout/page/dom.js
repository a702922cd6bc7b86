// Creates and updates elements. Data from the cluster is always inserted as text and never as markup. Unchanged
// elements are left alone, so focus and selection survive the update every second.

/** Creates an element. An attribute whose value is a function becomes a listener, and an undefined one is omitted. */
export function make(tag, attributes = {}, ...children) {
  const element = document.createElement(tag)
  for (const [name, value] of Object.entries(attributes)) {
    if (typeof value === 'function') element.addEventListener(name, value)
    else if (value !== undefined) element.setAttribute(name, value)
  }
  element.append(...children)
  return element
}

export function say(element, text) {
  if (element.textContent !== text) element.textContent = text
}

/** Renders `items` as the children of `parent`, in order, and reuses the element of each key. */
export function list(parent, items, keyOf, create, update) {
  const before = new Map([...parent.children].map((child) => [child.dataset.key, child]))
  let place = parent.firstElementChild
  for (const item of items) {
    const key = String(keyOf(item))
    let child = before.get(key)
    if (child === undefined) {
      child = create(item)
      child.dataset.key = key
    }
    before.delete(key)
    if (child === place) place = place.nextElementSibling
    else parent.insertBefore(child, place)
    update?.(child, item)
  }
  for (const child of before.values()) child.remove()
}
