//! `isrlab mcp`: the verbs of the command line as tools of the Model Context Protocol.

mod answer;
mod request;
mod workspace;

use crate::args::McpArgs;
use crate::output;
use answer::{Answer, Library, Validation};
use isrlab_reports::ExitCode;
use request::{Check, Logs, Replay, Scenario, Sweep};
use rmcp::handler::server::common::schema_for_output;
use rmcp::handler::server::wrapper::Parameters;
use rmcp::model::CallToolResult;
use rmcp::service::RequestContext;
use rmcp::{Json, RoleServer, ServerHandler, ServiceExt, tool, tool_handler, tool_router};
use workspace::Workspace;

type Context = RequestContext<RoleServer>;

pub fn serve(args: McpArgs) -> ExitCode {
    let serve = || -> Result<(), Box<dyn std::error::Error>> {
        let server = Server(Workspace::new(args)?);
        let stop = crate::interrupt::catch();
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        let served = runtime.block_on(async {
            let serving =
                async { Ok(server.serve(rmcp::transport::stdio()).await?.waiting().await.map(drop)?) };
            let stopped = async {
                while !stop.load(std::sync::atomic::Ordering::Relaxed) {
                    tokio::time::sleep(workspace::TICK).await;
                }
            };
            tokio::select! { served = serving => served, () = stopped => Ok(()) }
        });
        // This kills a running command, and does not wait for standard input.
        runtime.shutdown_background();
        served
    };
    let Err(error) = serve() else { return ExitCode::Held };
    output::error(&format!("the MCP server stopped: {error}"));
    ExitCode::Inconclusive
}

struct Server(Workspace);

#[tool_router]
impl Server {
    /// List the built-in scenarios, the Kafka versions and ISR rules, and the models with their options.
    #[tool(annotations(read_only_hint = true))]
    async fn list(&self) -> Json<Library> {
        Json(Library::new())
    }

    /// Print a scenario as TOML, for example as a template for your own.
    #[tool]
    async fn show(
        &self,
        Parameters(request): Parameters<Scenario>,
        context: Context,
    ) -> Result<String, String> {
        let words = ["show".to_owned(), self.0.scenario(&request.scenario)?];
        let shown = self.0.run(&words, None, &context).await?.json;
        Ok(answer::shortened(shown["text"].as_str().unwrap_or_default(), 16_000))
    }

    /// Check a scenario without running it. Each mistake has its line, its key and what is accepted.
    #[tool]
    async fn validate(
        &self,
        Parameters(request): Parameters<Scenario>,
        context: Context,
    ) -> Result<Json<Validation>, String> {
        let words = ["validate".to_owned(), self.0.scenario(&request.scenario)?];
        Ok(Json(Validation::of(&self.0.run(&words, None, &context).await?.json[0])))
    }

    /// Simulate a scenario under one or more Kafka versions or ISR rules.
    #[tool(output_schema = schema_for_output::<Answer>())]
    async fn replay(
        &self,
        Parameters(request): Parameters<Replay>,
        context: Context,
    ) -> Result<CallToolResult, String> {
        self.answer(request.words("replay", &self.0)?, &context).await
    }

    /// Simulate a scenario with every combination of several settings. cells.csv has the statistics.
    #[tool(output_schema = schema_for_output::<Answer>())]
    async fn sweep(
        &self,
        Parameters(request): Parameters<Sweep>,
        context: Context,
    ) -> Result<CallToolResult, String> {
        self.answer(request.words(&self.0)?, &context).await
    }

    /// Search every possible run of a small cluster for violated claims, such as a lost record.
    #[tool(output_schema = schema_for_output::<Answer>())]
    async fn check(
        &self,
        Parameters(request): Parameters<Check>,
        context: Context,
    ) -> Result<CallToolResult, String> {
        self.answer(request.words()?, &context).await
    }

    /// Read the logs of real Kafka brokers: which ISRs flapped, and why.
    #[tool(output_schema = schema_for_output::<Answer>())]
    async fn logs(
        &self,
        Parameters(request): Parameters<Logs>,
        context: Context,
    ) -> Result<CallToolResult, String> {
        self.answer(request.words(&self.0)?, &context).await
    }

    async fn answer(&self, words: Vec<String>, context: &Context) -> Result<CallToolResult, String> {
        let folder = self.0.new_folder(&words[0])?;
        let ended = self.0.run(&words, Some(&folder), context).await;
        // Only an empty folder is removed: that of a refused call.
        let ended = ended.inspect_err(|_| drop(std::fs::remove_dir(&folder)))?;
        answer::write(&ended, &folder)
    }
}

#[tool_handler(
    name = "isrlab",
    instructions = "isrlab simulates and model-checks Kafka's replication. Start with `list`. Results are short; \
                    the linked files have the details. Paths must be inside the folder in which the server started."
)]
impl ServerHandler for Server {}
