/** The two ways in which a device's file leaves the browser: a download and a QR code. */
import { useEffect } from "preact/hooks";
import { encode } from "uqr";

/** A camera cannot read a larger QR code from a screen. */
export const MAX_QR_BYTES = 2_000;

/** How long the object URL stays valid. Some browsers read it only after the click has returned. */
const DOWNLOAD_MS = 60_000;

export function download(fileName: string, text: string): void {
  const link = document.createElement("a");
  // Avoid the type text/plain, for which browsers append .txt to the file name.
  link.href = URL.createObjectURL(new Blob([text], { type: "application/octet-stream" }));
  link.download = fileName;
  link.click();
  setTimeout(() => URL.revokeObjectURL(link.href), DOWNLOAD_MS);
}

export function QrCode({ text }: { readonly text: string }) {
  const { size, data } = encode(text, { border: 4 });
  const squares = data.flatMap((row, y) => row.flatMap((isDark, x) => (isDark ? `M${x} ${y}h1v1h-1z` : [])));
  return (
    <svg class="qr-code" role="img" aria-label="The file as a QR code" viewBox={`0 0 ${size} ${size}`}>
      <path d={squares.join("")} />
    </svg>
  );
}

/** Asks before the user leaves a page that has the only copy of a private key. */
export function useLeaveQuestion(isKeyUnsaved: boolean): void {
  useEffect(() => {
    if (!isKeyUnsaved) return undefined;
    const listening = new AbortController();
    const onNavigate = (event: NavigateEvent): void => {
      const isLeaving = event.hashChange && event.navigationType !== "replace";
      if (isLeaving && !confirm("Leave this page? It has the only copy of the device's private key."))
        event.preventDefault();
    };
    addEventListener("beforeunload", (event) => event.preventDefault(), listening);
    globalThis.navigation?.addEventListener("navigate", onNavigate, listening);
    return () => listening.abort();
  }, [isKeyUnsaved]);
}
