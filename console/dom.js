// Views describe elements with `h`, and `render` updates the document to match. Strings always become text nodes, so names and
// messages cannot inject markup.

const SVG = "http://www.w3.org/2000/svg";
const descriptions = new WeakMap(); // the description that each element was last rendered from

/**
 * Describes an element, such as `h("a.current", { href }, "Rooms")`. The attributes are optional, and functions among them are
 * event handlers. A change of the attribute `key` replaces the element, which cancels a click in progress.
 */
export function h(selector, ...children) {
  const [tag, ...classes] = selector.split(".");
  const hasAttributes = children[0]?.constructor === Object && !children[0].tag;
  const { key, ...attributes } = hasAttributes ? children.shift() : {};
  attributes.class = [...classes, attributes.class].filter(Boolean).join(" ") || undefined;
  return { tag, key, attributes, children };
}

/** Updates the children of `parent`. Elements are reused by position, which preserves focus, typed text and scrolling. */
export function render(parent, ...content) {
  const children = content.flat(Infinity);
  let existing = parent.firstChild;
  for (const child of children) {
    const updated = child?.tag ? renderElement(parent, existing, child) : renderText(existing, child);
    if (!existing) parent.append(updated);
    else if (updated !== existing) existing.replaceWith(updated);
    existing = updated.nextSibling;
  }
  while (parent.childNodes.length > children.length) parent.lastChild.remove();
}

// An absent child becomes empty text, so that its siblings keep their positions.
function renderText(existing, value) {
  const text = value === false ? "" : String(value ?? "");
  return existing instanceof Text && existing.data === text ? existing : new Text(text);
}

function renderElement(parent, existing, description) {
  const { tag, key, attributes, children } = description;
  const reusable = descriptions.get(existing)?.tag === tag && descriptions.get(existing).key === key;
  const element = reusable ? existing : document.createElementNS(tag === "svg" ? SVG : parent.namespaceURI, tag);
  const previous = descriptions.get(element)?.attributes ?? {};
  for (const name in { ...previous, ...attributes }) {
    const value = attributes[name];
    if (value === previous[name]) continue;
    if (name.startsWith("on")) element[name] = value;
    else if (value === undefined || value === false) element.removeAttribute(name);
    else element.setAttribute(name, value);
  }
  descriptions.set(element, description);
  render(element, children);
  return element;
}
