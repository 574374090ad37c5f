# The nginx version that the module is built for. Its configure script takes several seconds on one core, so it starts
# first and runs in parallel with the compilation. A plain nginx cannot load instrumented code, so a build with
# sanitizers has the module only if it can also build nginx (tests/system/nginx/meson.build).
nginx_src = get_option('nginx_src')
if nginx_src == ''
  nginx_src = '/usr/share/nginx/src'
endif
nginx_module = false
if get_option('fuzz')
  message('nginx module: not in a build with fuzzers')
elif get_option('b_sanitize') != 'none' and not import('fs').exists(nginx_src / 'src/core/nginx.c')
  message('nginx module: a build with sanitizers needs the complete source of nginx, which is not in ' + nginx_src)
elif meson.is_cross_build()
  message('nginx module: not in a cross build, because the configure script of nginx probes the build machine')
elif not import('fs').exists(nginx_src / 'src/core/nginx.h')
  message('nginx module: no nginx sources in ' + nginx_src + '; see ./build.sh nginx')
else
  nginx_version = compiler.get_define('NGINX_VERSION', prefix: '#include "@0@"'.format(nginx_src / 'src/core/nginx.h')).strip('"')
  if nginx_version.version_compare('<1.18.0')
    error('Hivemind requires nginx 1.18.0 or later, but @0@ is version @1@.'.format(nginx_src, nginx_version))
  endif
  nginx_module = true
  nginx_configured = custom_target('nginx_configured',
    output: ['ngx_auto_config.h', 'ngx_auto_headers.h'],
    command: [files('configure.sh'), nginx_src, '@OUTDIR@', get_option('nginx_options').split()],
    depend_files: nginx_src / 'src/core/nginx.h')
  # As system headers: nginx's macros do not pass our warnings. Older releases lack some of the folders.
  nginx_args = ['-isystem', meson.current_build_dir()]
  foreach dir : ['core', 'event', 'event/modules', 'event/quic', 'os/unix', 'http', 'http/modules', 'http/v2',
      'http/v3', 'stream']
    nginx_args += ['-isystem', nginx_src / 'src' / dir]
  endforeach
  nginx = declare_dependency(compile_args: nginx_args, sources: nginx_configured)
endif
