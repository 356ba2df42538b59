export const $ = <E extends HTMLElement>(selector: string) => document.querySelector<E>(selector)!;

export function item(content: Node | string) {
  const element = document.createElement("li");
  element.append(content);
  return element;
}

export function report(error?: Error) {
  $("#notice").textContent = error?.message ?? "";
}
