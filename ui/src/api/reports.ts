import { download } from "../base/download";
import { send } from "./client";

/** Excel needs a byte order mark to read a name such as "Büro" as UTF-8. */
const BYTE_ORDER_MARK = "\ufeff";

/** Saves a report that the node renders as `html` or `csv`. Returns the toast to show. */
export async function downloadReport(path: string, name: string, format: string) {
  const response = await send(path);
  const fileName = `${name}.${format}`;
  download(fileName, BYTE_ORDER_MARK + (await response.text()), `text/${format}`);
  return { text: `Downloaded ${fileName}.` };
}
