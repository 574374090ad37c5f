"""A Django project in one file, which gunicorn loads. Like a generated project, it validates the Host header of every
request, and the origin of every form. The environment variables ALLOWED_HOST and INSTANCE configure it."""

import os

from django.conf import settings
from django.core.wsgi import get_wsgi_application
from django.http import HttpResponse, JsonResponse
from django.middleware.csrf import get_token
from django.urls import re_path

settings.configure(
    ALLOWED_HOSTS=[os.environ["ALLOWED_HOST"]],
    MIDDLEWARE=["django.middleware.common.CommonMiddleware", "django.middleware.csrf.CsrfViewMiddleware"],
    ROOT_URLCONF=__name__,
    SECRET_KEY="only for tests",
    SECURE_PROXY_SSL_HEADER=("HTTP_X_FORWARDED_PROTO", "https"),
)


def describe_request(request):
    return JsonResponse({"instance": os.environ["INSTANCE"], "url": request.build_absolute_uri(),
                         "user": request.headers.get("Remote-User")})


urlpatterns = [
    re_path("^health$", lambda request: HttpResponse("ok")),
    re_path("^csrf-token$", lambda request: HttpResponse(get_token(request))),
    re_path("", describe_request),
]
application = get_wsgi_application()
