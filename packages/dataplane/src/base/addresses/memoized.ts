const MAX_RESULTS = 8192;

/** Caches the results of a pure function. Each plan change needs the results for all peers and networks again. */
export function memoized<T>(compute: (text: string) => T): (text: string) => T {
  const resultByText = new Map<string, T>();
  return (text) => {
    const known = resultByText.get(text);
    if (known !== undefined) return known;
    if (resultByText.size >= MAX_RESULTS) resultByText.clear();
    const result = compute(text);
    resultByText.set(text, result);
    return result;
  };
}
