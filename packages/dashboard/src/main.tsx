import "uplot/dist/uPlot.min.css";
import "./styles/base.css";
import "./styles/page.css";
import "./styles/content.css";
import "./styles/forms.css";
import "./styles/list.css";
import "./styles/overview.css";
import "./styles/matrix.css";
import "./styles/matrix-dense.css";
import "./styles/matrix-cell.css";
import "./styles/traffic.css";
import "./styles/phone.css";
import { render } from "preact";
import { signInByLink } from "./state/session.ts";
import { App } from "./view/app.tsx";

render(<App linkRefusal={await signInByLink()} />, document.body);
