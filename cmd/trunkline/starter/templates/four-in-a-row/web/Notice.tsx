import { type Status, isRefusal } from "@trunkline/rooms/client";
import { useEffect } from "react";

/** Reloads only if the host has another build than the running one, whose script has a hash in its name. So it never loops. */
async function reloadIfDeployed() {
  const script = document.querySelector("script[type=module]")!.getAttribute("src")!;
  const page = await fetch(location.href, { cache: "reload" }).then((response) => response.ok ? response.text() : "").catch(() => "");
  if (page && !page.includes(script)) location.reload();
}

/** Says why a room cannot be shown. While the backend has another version than the page, it also looks for the new page. */
export function Notice({ status, error }: { status: Status; error?: Error }) {
  useEffect(() => {
    if (status !== "outdated") return;
    const timer = setInterval(reloadIfDeployed, 2000);
    return () => clearInterval(timer);
  }, [status]);
  if (status === "outdated") return "Updating the game…";
  return isRefusal(error) ? "This match is over" : error?.message ?? "Connecting…";
}
