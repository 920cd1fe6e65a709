//! The objects that a selector matches, from the kind of object that the API server and the role allow.

use super::answers::{Object, Resource};
use super::api::{Api, ApiError};

#[derive(Debug, Clone)]
pub struct Source {
    pub(super) api: Api,
    /// That of this pod if there is none.
    pub(super) namespace: Option<String>,
    pub(super) selector: String,
    /// What is asked for first: the kind of object that the server returned last.
    pub(super) resource: Resource,
}

impl Source {
    /// Lists the objects. Endpoints are asked for where there are no EndpointSlices, or where the role does not allow these.
    pub async fn objects(&mut self) -> Result<Vec<Object>, ApiError> {
        if self.resource != Resource::EndpointSlices {
            let answer = self.list(self.resource).await;
            if self.resource == Resource::Pods || !answer.as_ref().is_err_and(is_closed) {
                return answer;
            }
            self.resource = Resource::EndpointSlices;
        }
        match self.list(Resource::EndpointSlices).await {
            Err(closed) if is_closed(&closed) => {
                let answer = self.list(Resource::Endpoints).await;
                match &answer {
                    // If neither kind can be listed, report the missing permission for
                    // EndpointSlices, the newer kind. The user needs to grant only one of the two.
                    Err(error) if is_closed(error) && is_forbidden(&closed) => Err(closed),
                    Err(_) => answer,
                    Ok(_) => {
                        self.resource = Resource::Endpoints;
                        answer
                    }
                }
            }
            answer => answer,
        }
    }

    /// Lists all objects of the namespace, whatever their labels are, of the kind that was returned last.
    pub async fn all(&self) -> Result<Vec<Object>, ApiError> {
        self.api.list(self.resource, &self.namespace()?, "").await
    }

    /// Returns the refusal if the role allows EndpointSlices and not Endpoints, which are what
    /// libcluster lists.
    pub async fn refusal_of_endpoints(&self) -> Option<ApiError> {
        if self.resource != Resource::EndpointSlices {
            return None;
        }
        self.list(Resource::Endpoints)
            .await
            .err()
            .filter(is_forbidden)
    }

    /// The address of the API server, with its port.
    pub fn server(&self) -> String {
        self.api.server()
    }

    async fn list(&self, resource: Resource) -> Result<Vec<Object>, ApiError> {
        let namespace = self.namespace()?;
        self.api.list(resource, &namespace, &self.selector).await
    }

    fn namespace(&self) -> Result<String, ApiError> {
        match &self.namespace {
            Some(namespace) => Ok(namespace.clone()),
            None => self.api.namespace(),
        }
    }
}

fn is_forbidden(error: &ApiError) -> bool {
    matches!(error, ApiError::Forbidden { .. })
}

/// Whether another kind of object may be there for us.
fn is_closed(error: &ApiError) -> bool {
    is_forbidden(error) || matches!(error, ApiError::Unknown(_))
}
