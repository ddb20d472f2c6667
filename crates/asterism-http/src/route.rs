//! Connects a method and a path with a handler.

use std::sync::Arc;

use axum::{
    Router,
    http::Method,
    response::Response,
    routing::{MethodFilter, on},
};
use futures::future::BoxFuture;

use crate::{
    conditions::check_read,
    openapi::Operation,
    problem::Result,
    request::{Input, Request},
    response::Output,
};

type Responding = BoxFuture<'static, Result<Response>>;

pub struct Route {
    pub method: Method,
    pub path: &'static str,
    /// The operation's name in generated clients.
    pub id: &'static str,
    pub summary: &'static str,
    pub operation: Operation,
    /// The call of the admin service that a caller must be permitted. Each route with a body has one.
    pub call: Option<&'static str>,
    handler: Box<dyn Fn(Request) -> Responding + Send + Sync>,
}

impl Route {
    pub fn new<A, H: Handler<A>>(
        method: Method,
        path: &'static str,
        id: &'static str,
        summary: &'static str,
        call: Option<&'static str>,
        handler: H,
    ) -> Self {
        let handler = Box::new(move |request| handler.call(request));
        Self { method, path, id, summary, operation: H::describe(), call, handler }
    }

    /// The ETags of other routes do not cover the status in their bodies.
    pub fn is_conditional_read(&self) -> bool {
        self.method == Method::GET && self.path.ends_with("/config")
    }

    pub fn add_to(self, router: Router, max_body_bytes: usize) -> Router {
        let method = MethodFilter::try_from(self.method.clone()).expect("routes use standard methods");
        let (path, route) = (self.path, Arc::new(self));
        let respond = move |request: axum::extract::Request| async move {
            let conditions = route.is_conditional_read().then(|| request.headers().clone());
            let request = Request::read(request, max_body_bytes).await?;
            route.call.map_or(Ok(()), |call| request.check_caller(call))?;
            request.check(&route.operation, !route.method.is_safe())?;
            (route.handler)(request).await.map(|response| match &conditions {
                Some(headers) => check_read(headers, response),
                None => response,
            })
        };
        router.route(path, on(method, respond))
    }
}

/// An async function from [`Input`]s to an [`Output`].
pub trait Handler<Arguments>: Copy + Send + Sync + 'static {
    fn describe() -> Operation;

    fn call(self, request: Request) -> Responding;
}

macro_rules! handler {
    ($($input:ident),*) => {
        impl<H, F, O, $($input: Input + Send),*> Handler<($($input,)*)> for H
        where
            H: Fn($($input),*) -> F + Copy + Send + Sync + 'static,
            F: Future<Output = Result<O>> + Send,
            O: Output,
        {
            fn describe() -> Operation {
                let mut operation = Operation::default();
                $($input::describe(&mut operation);)*
                O::describe(&mut operation);
                operation
            }

            fn call(self, request: Request) -> Responding {
                Box::pin(async move { self($($input::extract(&request)?),*).await.map(O::respond) })
            }
        }
    };
}

handler!(A);
handler!(A, B);
handler!(A, B, C);
handler!(A, B, C, D);
handler!(A, B, C, D, E);
