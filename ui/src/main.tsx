import { createRoot } from "react-dom/client";
import { App } from "./shell/App";
import "./styles/base.css";
import "./styles/shell.css";
import "./styles/components.css";
import "./styles/forms.css";
import "./styles/pages.css";
import "./styles/details.css";
import "./styles/editor.css";
import "./styles/receivers.css";
import "./styles/history.css";
import "./styles/status-pages.css";
import "./styles/dashboards.css";
import "./styles/network.css";
import "./styles/analysis.css";

const container = document.getElementById("app");
if (container) createRoot(container).render(<App />);
